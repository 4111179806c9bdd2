<script lang="ts">
  import { query } from '../../core/api';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Fold from '../../ui/Fold.svelte';
  import SelectField from '../../ui/SelectField.svelte';
  import TextField from '../../ui/TextField.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';
  import AccessFields from './AccessFields.svelte';
  import {
    connectorPath,
    KINDS,
    labelOf,
    nameFor,
    type Connector,
    type Settings,
  } from './connectors';
  import DetailFields from './DetailFields.svelte';
  import DirectoryFields from './DirectoryFields.svelte';
  import TestResult from './TestResult.svelte';

  interface Props {
    connector?: Connector;
    directories: Connector[];
    site: string;
    onclose: () => void;
  }
  let { connector, directories, site, onclose }: Props = $props();

  let kind = $state<string>(connector?.Settings.Kind ?? 'oidc');
  let settings = $state<Settings>($state.snapshot(connector?.Settings) ?? {});
  let secret = $state('');
  let test = $state.raw<{ of: string; report: Promise<Schema<'ConnectorTestReport'>> }>();

  const isProvider = $derived(kind === 'oidc');
  const name = $derived(connector?.Name ?? nameFor(settings.Label));
  const hasDirectory = $derived(isProvider && !!settings.Directory);
  const hiddenFields = $derived([
    isProvider ? 'UserFilter' : 'AllowedDomains',
    ...(hasDirectory
      ? ['AllowedGroups', 'AdminGroups', 'Roles']
      : ['Directory', 'DirectoryClaim', 'DirectoryAttribute']),
  ]);
  const draft = $derived({
    Settings: {
      ...settings,
      Kind: kind,
      ...Object.fromEntries(hiddenFields.map((field) => [field, undefined])),
    },
    Secret: secret || undefined,
    Revision: connector?.Revision ?? '0',
  });

  function runTest() {
    test = { of: JSON.stringify(draft), report: query(`${connectorPath(name)}/test`, draft) };
  }
</script>

<ChangeDialog
  title={connector ? labelOf(connector) : t`New connector`}
  action={t`Save connector`}
  calls={[['PUT', connectorPath(name), draft]]}
  values={draft}
  {onclose}
>
  <div class="two">
    <TextField label={t`Name`} required={!connector} maxlength={60} bind:value={settings.Label} />
    <SelectField label={t`Kind`} options={KINDS} bind:value={kind} />
  </div>
  {#if isProvider}
    <div class="field">
      <p class="small soft">{t`Register this redirect URI at your provider:`}</p>
      <CopyBox label={t`Redirect URI`} text={`${site}/login/with/${name}/callback`} />
    </div>
  {/if}
  <TextField
    label={isProvider ? t`Issuer` : t`Servers`}
    placeholder={isProvider ? 'https://id.example.org/realms/staff' : 'ldaps://dc1.example.org'}
    required
    bind:value={settings.Url}
  />
  {#if !isProvider}
    <TextField
      label={t`Base DN`}
      hint={t`Users and groups are searched below it, as in dc=example,dc=org.`}
      required
      bind:value={settings.BaseDn}
    />
  {/if}
  <div class="two">
    {#if isProvider}<TextField label={t`Client ID`} required bind:value={settings.ClientId} />
    {:else}<TextField label={t`Service account (DN)`} bind:value={settings.BindDn} />{/if}
    <TextField
      label={isProvider ? t`Client secret` : t`Password`}
      type="password"
      autocomplete="new-password"
      placeholder={connector && t`Unchanged`}
      bind:value={secret}
    />
  </div>
  {#if isProvider}<DirectoryFields {directories} bind:settings />{/if}
  {#if connector}<Checkbox
      label={t`Disabled`}
      bind:checked={() => !!settings.Disabled, (is) => (settings.Disabled = is)}
    />{/if}
  <Fold label={t`Access and roles`}>
    <AccessFields {isProvider} {hasDirectory} bind:settings />
  </Fold>
  <Fold label={t`Certificate and details`}>
    <DetailFields {kind} {hasDirectory} bind:settings />
  </Fold>
  {#if test?.of === JSON.stringify(draft)}<TestResult report={test.report} />{/if}
  {#snippet footer()}
    <button class="btn" type="button" onclick={runTest}>{t`Test connection`}</button>
  {/snippet}
</ChangeDialog>
