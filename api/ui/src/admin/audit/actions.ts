// The actions that the audit log records, in the page's words.

import { t } from '../../language/language';
import { fromServer } from '../../language/server';

const RECORDED = `
  abort-upload add-device add-factor add-node append-upload back-up batch begin-copy begin-job
  cancel-job change-datasource change-grants clear-file compare copy create-cell create-datasource
  create-folder create-link create-webhook declare-node-lost delete delete-cell delete-connector
  delete-job delete-link delete-message delete-namespace delete-policy delete-role
  delete-security-policy delete-token delete-user delete-user-group delete-version delete-webhook
  delete-workspace describe-version device-back device-out disable-scanner download drain-node
  enable-scanner export-audit export-shares find-virus forget-node freeze-datasource grant hand-over
  init-cluster link-download list lock make-join-token make-token move move-home open-alone
  open-upload pause-worker post-message preview purge-deleted purge-unknown-shards put-audit-archive
  put-audit-settings put-connector put-mail-settings put-namespace put-office put-organisation
  put-policy put-role put-security-policy put-sharing-rules put-sign-in-rules put-user
  put-user-group put-workspace raise-level read read-inbox rebalance recover-group recycle
  refresh-lock release-file remove-device remove-factor remove-node renew-upload replace-device
  replace-node replace-voter request request-backup restore resume-worker scan-again
  scan-blocked-again schedule-backups scrub send-mail set-bucket-rules set-device-state set-hold
  set-leader set-members set-metadata set-password set-profile set-quota set-roles set-times
  set-weight set-zone sign-in sign-out spread-datasource switch-sync-layout throttle-worker
  undrain-node unfreeze-datasource unlock unwatch update-cell update-link use-factor use-version
  watch withdraw-join-token write-file wrong-code`;

const OWN_WORDS: Record<string, string> = {
  recycle: t`Delete`,
  delete: t`Delete permanently`,
  'put-role': t`Save team or role`,
  'delete-role': t`Delete team or role`,
  'set-members': t`Change team members`,
  'put-user': t`Save account`,
  'export-shares': t`Export all shares`,
  'put-user-group': t`Save group`,
  'put-connector': t`Save connector`,
  'delete-connector': t`Delete connector`,
  'put-office': t`Set up office editing`,
  'put-organisation': t`Save organisation settings`,
};

export const actionOf = ({ Action }: { Action: string }) =>
  OWN_WORDS[Action] ??
  fromServer('audit', Action)
    .replace(/^put-/, 'save-')
    .replaceAll('-', ' ')
    .replace(/^./, (first) => first.toUpperCase());

/** The name of each action, in the order of the names. */
export const ACTIONS = Object.fromEntries(
  RECORDED.trim()
    .split(/\s+/)
    .map((Action): [string, string] => [Action, actionOf({ Action })])
    .sort(([, a], [, b]) => a.localeCompare(b)),
);
