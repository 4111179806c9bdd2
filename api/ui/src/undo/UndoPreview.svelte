<script lang="ts">
  import { del, get, pause } from '../core/api';
  import { formatDate, formatExactTime, plural } from '../core/format';
  import { confirm, openDialog, report } from '../core/overlays.svelte';
  import { resource } from '../core/resource.svelte';
  import { navigate } from '../core/router.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Checkbox from '../ui/Checkbox.svelte';
  import Confirm from '../ui/Confirm.svelte';
  import Icon from '../ui/Icon.svelte';
  import Problem from '../ui/Problem.svelte';
  import Skeleton from '../ui/Skeleton.svelte';
  import { undoUrl, withoutEmpty, type UndoChoice } from './address';
  import { meansOf, type Author } from './authors';
  import { hasChanges, previewUndo, startUndo, type UndoReport } from './jobs';
  import UndoSummary from './UndoSummary.svelte';

  interface Props {
    choice: UndoChoice;
    authors: Author[];
    onrevoked: () => unknown;
  }
  let { choice, authors, onrevoked }: Props = $props();

  const TYPING_PAUSE_MS = 300;
  let recyclesNew = $state(false);
  let mends = $derived(Boolean(choice.mend));
  let isStarting = $state(false);
  const request = $derived({
    By: choice.by,
    Link: choice.link,
    Credential: choice.credential,
    Since: choice.since,
    Path: choice.path,
    RecycleNew: recyclesNew,
  });
  const preview = resource(async (signal) => {
    const wanted = request;
    const isMendWanted = mends;
    await pause(TYPING_PAUSE_MS);
    signal.throwIfAborted();
    const first = await previewUndo(wanted, signal);
    const { Until, MendSince } = first;
    if (!isMendWanted || !MendSince) return { first, plan: first, period: { Until } };
    const period = { Until, MendSince };
    return { first, plan: await previewUndo({ ...wanted, ...period }, signal), period };
  });

  /** Says why an undo would change nothing, and what helps instead. */
  function whyNothing(plan: UndoReport) {
    if (plan.MendSince) return t`Only a second undo can mend the files below.`;
    if (plan.ConflictCount || plan.RuinedCount)
      return t`Nothing can be undone, for the reasons below.`;
    if (plan.Created || !plan.RuinedComplete)
      return t`No older item was changed in this period. To take back changes to a new one, choose a time after it was added.`;
    return t`There is nothing to undo. Try an earlier time.`;
  }

  function moment(instant: string) {
    const seconds = Date.parse(instant) / 1000;
    return `${formatDate(seconds)}, ${formatExactTime(seconds)}`;
  }

  const sessions = resource((signal) => get<Schema<'SessionList'>>('/a/skep/sessions', { signal }));
  const ownSession = $derived(sessions.value?.Sessions.find(({ Current }) => Current)?.Uuid);
  const revocable = $derived(
    authors.filter(
      (row) => row.Revocable && !sessions.loading && row.Credential !== `session:${ownSession}`,
    ),
  );

  const revocationOf = ({ Kind }: Author) => (Kind === 'Token' ? t`Revoke token` : t`Sign out`);

  function revoke(author: Author) {
    const id = author.Credential.split(':')[1];
    const of = withoutEmpty({ user: author.By === session.user.login ? '' : author.By });
    openDialog(Confirm, {
      title: meansOf(author),
      text: t`It loses access at once.`,
      action: revocationOf(author),
      danger: true,
      async onsubmit() {
        await del(
          author.Kind === 'Token' ? `/a/auth/tokens/${id}` : `/a/skep/sessions/${id}?${of}`,
        );
        onrevoked();
        // The client may have changed more since the preview.
        void preview.refresh();
      },
    });
  }

  async function start({ NeedsConsent }: UndoReport, period: object) {
    const previewed = { ...request, ...period, IntoShares: NeedsConsent };
    const question = {
      title: t`Undo changes`,
      text: t`This puts contents where more people can see them, such as a cell or link that was created later.`,
      action: t`Restore and share`,
      danger: true,
    };
    if (NeedsConsent && !(await confirm(question))) return;
    isStarting = true;
    await report(t`That couldn't be undone`, async () => {
      const { Id } = await startUndo(previewed);
      navigate(undoUrl({ ...choice, mend: mends ? '1' : '', job: Id }));
    });
    isStarting = false;
  }
</script>

{#each revocable as author (author.Credential)}
  <div class="note is-warn wrap">
    <Icon name="warn" class="is-warn" />
    <span class="grow anywhere">
      {t`${meansOf(author)} still has access. End that first, or it may repeat the damage.`}
    </span>
    <button class="btn btn-s" onclick={() => revoke(author)}>{revocationOf(author)}</button>
  </div>
{/each}
{#if choice.link || choice.credential === 'password'}<p class="note">
    {t`First stop the app or end the link, or it may repeat the damage.`}
  </p>{/if}
<h2>{t`Preview`}</h2>
<p class="soft" role="status">
  {#if preview.loading}{t`Looking through the changes…`}
  {:else if !preview.error && preview.value && !hasChanges(preview.value.plan)}
    {whyNothing(preview.value.plan)}
  {:else}{t`Nothing has been changed yet.`}{/if}
</p>
{#if preview.error}<Problem error={preview.error} retry={preview.refresh} />
{:else if preview.value}
  {const { first, plan, period } = $derived(preview.value)}
  <UndoSummary report={plan} isStale={preview.loading}>
    {#if first.MendSince}<Checkbox
        label={t`Also mend the new files that were overwritten or deleted`}
        hint={t`This concerns ${plural(first.RuinedCount, 'file')}. A second undo returns to the state of ${moment(first.MendSince)}, and mends those that were whole then.`}
        bind:checked={mends}
      />{/if}
    {#if (plan.Created || recyclesNew) && !choice.credential?.startsWith('undo:')}<Checkbox
        label={t`Also remove the new files`}
        hint={plural(plan.Created, 'item')}
        bind:checked={recyclesNew}
      />{/if}
    <div class="line wrap">
      <button
        class="btn btn-main"
        disabled={preview.loading || isStarting || !hasChanges(plan)}
        onclick={() => start(plan, period)}
      >
        <Icon name="undo" />{t`Undo these changes`}
      </button>
      <span class="small soft">{t`Nothing is deleted permanently.`}</span>
    </div>
  </UndoSummary>
{:else}<Skeleton />{/if}

<style>
  .note .grow {
    flex-basis: 220px;
  }
</style>
