<!-- Hands over a person's files and shares, and disables or deletes the account. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { formatList, formatNumber } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import { partyOf, userPath, type Party, type User } from '../../people/contacts';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Fold from '../../ui/Fold.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import Skeleton from '../../ui/Skeleton.svelte';
  import { send, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import HandedShares from './HandedShares.svelte';
  import HeirField from './HeirField.svelte';
  import { handOverPath, reportHandOver, sizeOf, type Fates } from './leaving';

  let { user, deletes, onclose }: { user: User; deletes: boolean; onclose: () => void } = $props();

  const name = partyOf(user).Label;
  let heir = $state.raw<Party>();
  let keepsLinks = $state(false);
  let leavesFiles = $state(false);
  const choice = $derived(
    heir ? `heir=${encodeURIComponent(heir.Login!)}&keep_links=${keepsLinks}` : 'shares=end',
  );
  const call: Call = $derived(
    deletes
      ? ['DELETE', `${userPath(user.Login)}?${choice}`]
      : ['POST', handOverPath(user.Login), { Heir: heir?.Login, KeepLinks: keepsLinks }],
  );

  const homes = resource(async (signal) => {
    const path = `/a/skep/user/${encodeURIComponent(user.Login)}/summary`;
    const { Folders } = await get<Schema<'UserSummary'>>(path, { signal });
    return Folders.filter(({ Files }) => Number(Files));
  });
  /** Folders that have not been counted may hold files. */
  const strandsFiles = $derived(deletes && !heir && homes.value?.length !== 0);

  const preview = resource(async (signal) =>
    heir || deletes ? get<Fates>(`${handOverPath(user.Login)}?${choice}`, { signal }) : undefined,
  );
  /** A resource keeps its last value, which would be that of another choice. */
  const fates = $derived(preview.loading || preview.error ? undefined : preview.value);

  async function onsubmit() {
    const foreseen = fates;
    const title = heir ? t`${heir.Label} has taken over from ${name}` : t`${name} was deleted`;
    const answer = await send<Fates>([call]);
    onclose();
    reportHandOver(title, answer, foreseen);
    return false;
  }
</script>

<ChangeDialog
  title={deletes ? t`Delete ${name}?` : t`Who takes over from ${name}?`}
  action={deletes ? t`Delete account` : t`Hand over`}
  danger
  disabled={!fates || (strandsFiles && !leavesFiles)}
  confirmation={user.Login}
  calls={[call]}
  {onsubmit}
  values={[heir, keepsLinks, leavesFiles]}
  {onclose}
>
  {#if homes.value?.length}<p>
      {t`Choose who gets their personal files (${sizeOf(homes.value)}).`}
    </p>{/if}
  <Problem error={homes.error} retry={() => homes.refresh()} />
  <HeirField leaverId={user.Uuid} bind:heir />
  {#if heir}
    <Checkbox label={t`Keep their public links working`} bind:checked={keepsLinks} />
  {:else if strandsFiles && !homes.loading}
    <Checkbox
      label={t`Leave their files without an owner`}
      hint={t`They are then listed under “People”, where you can hand them over later.`}
      bind:checked={leavesFiles}
    />
  {/if}
  {#if preview.loading}<Skeleton />
  {:else}<Problem error={preview.error} retry={() => preview.refresh()} />{/if}
  {#if fates?.Ended.length}
    <section>
      <h3>{t`Shares that stop working`}</h3>
      <HandedShares label={t`Shares that stop working`} shares={fates.Ended} />
    </section>
  {/if}
  {#if fates?.Kept.length}
    <Fold label="{t`Shares that keep working`} ({formatNumber(fates.Kept.length)})">
      <HandedShares label={t`Shares that keep working`} shares={fates.Kept} />
    </Fold>
  {/if}
  {#if heir && fates?.HeirPolicies}<p class="note is-warn anywhere" role="status">
      {t`${heir.Label} has restrictions that ${name} doesn’t have: ${formatList(fates.HeirPolicies)}. They will apply to these files, and to everybody who uses the shares.`}
    </p>{/if}
  {#if heir && fates?.Narrowed}<p class="note is-warn anywhere" role="status">
      {t`${heir.Label} has less access than ${name} to items in ${formatList(fates.Narrowed)}. Those who use these shares can lose access too.`}
    </p>{/if}
  <Outcome icon="warn">
    {#if heir}<b class="strong">{t`${heir.Label} takes over`}</b>
      {t`their personal files, cells, teams and external contacts.`}{/if}
    {#if fates?.Ended.length === 0}{t`No share stops working.`}{/if}
    {#if fates?.SyncedBy}
      {t`Let the desktops of ${fates.SyncedBy.join(', ')} finish syncing first, or they can lose unsent edits.`}
    {/if}
    {#if !deletes}{t`The account of ${name} is disabled.`}{/if}
    {t`Their external contacts need a new invitation or password to sign in.`}
  </Outcome>
</ChangeDialog>
