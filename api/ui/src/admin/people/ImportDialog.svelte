<!-- Creates and changes many accounts. After a failure, the same file can be imported again. -->
<script lang="ts">
  import { tick } from 'svelte';
  import { put, query } from '../../core/api';
  import { changed, liveResource } from '../../core/changes.svelte';
  import { messageOf } from '../../core/errors';
  import { formatList, formatNumber, plural } from '../../core/format';
  import { openDialog } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { nameOf, parentOf } from '../../files/item';
  import { t } from '../../language/language';
  import { userPath } from '../../people/contacts';
  import { isMailOn } from '../../people/invitations';
  import Checkbox from '../../ui/Checkbox.svelte';
  import CopyBox from '../../ui/CopyBox.svelte';
  import EncodingField from '../../ui/EncodingField.svelte';
  import Field from '../../ui/Field.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import ImportRows from './ImportRows.svelte';
  import InviteDialog from './InviteDialog.svelte';
  import MailIsOff from './MailIsOff.svelte';

  const COLUMNS = ['username', 'name', 'email', 'group', 'password'];
  const BYTES_MAX = 2 << 20;

  let { onclose }: { onclose: () => void } = $props();
  let file = $state.raw<File>();
  let encoding = $state('');
  let createsGroups = $state(false);
  let givesAddresses = $state(false);
  /** The number of groups and people that a running import has saved. */
  let saved = $state<number>();
  let isClosed = false;

  const plan = resource(async (signal) => {
    if (!file) return;
    if (file.size > BYTES_MAX) throw new Error(t`This file is too large for a list of people`);
    const body = {
      Encoding: encoding,
      AcceptMissingGroups: createsGroups,
      AcceptNewAddresses: givesAddresses,
      File: await base64Of(file),
    };
    return query<Schema<'skepCheckedImport'>>('/a/skep/people/check-import', body, { signal });
  });
  const checked = $derived(plan.error || plan.loading ? undefined : plan.value);
  const rows = $derived(checked?.Rows ?? []);
  const wrong = $derived(rows.filter(({ Problem }) => Problem).length);
  const created = $derived(rows.filter(({ CreateOnly }) => CreateOnly).length);
  const groups = $derived(plan.error ? [] : (plan.value?.MissingGroups ?? []));
  const readdressed = $derived(
    plan.error ? [] : (plan.value?.Existing ?? []).filter(({ GetsAddress }) => GetsAddress),
  );
  const calls = $derived(
    wrong || !checked ? [] : [...groups.map(groupCall), ...rows.map(personCall)],
  );

  const mail = liveResource(isMailOn);
  const newcomers = $derived(
    rows
      .filter(({ CreateOnly, Password, Problem }) => CreateOnly && !Password && !Problem)
      .map(({ Login, Attributes }) => ({
        login: Login.toLowerCase(),
        name: Attributes.displayName || Login,
        email: Attributes.email ?? '',
      })),
  );
  const offersInvitations = $derived(mail.value && newcomers.some(({ email }) => email));

  function groupCall(path: string): Call {
    const GroupLabel = nameOf(path);
    return [
      'PUT',
      userPath(GroupLabel),
      { IsGroup: true, GroupPath: parentOf(path) || '/', GroupLabel },
    ];
  }

  function personCall(row: Schema<'skepCheckedImportRow'>): Call {
    const { Login, CreateOnly, GroupPath, Password, Attributes } = row;
    return ['PUT', userPath(Login), { CreateOnly, GroupPath, Password, Attributes }];
  }

  $effect(() => () => (isClosed = true));

  const base64Of = async (blob: Blob) =>
    btoa(
      Array.from(new Uint8Array(await blob.arrayBuffer()), (byte) =>
        String.fromCharCode(byte),
      ).join(''),
    );

  async function onsubmit() {
    const names = [...groups, ...rows.map(({ Login }) => Login)];
    const people = offersInvitations ? newcomers : undefined;
    try {
      for (const [index, [, path, body]] of calls.entries()) {
        if (isClosed) return;
        saved = index;
        await put(path, body).catch((error) => {
          void plan.refresh();
          throw new Error(t`The import stopped at ${names[index]}. ${messageOf(error)}`);
        });
      }
    } finally {
      saved = undefined;
      changed();
    }
    if (!people || isClosed) return;
    // The next dialog must find the focus back on the button that has opened this one.
    onclose();
    await tick();
    openDialog(InviteDialog, { people });
    return false;
  }
</script>

<ChangeDialog
  title={t`Import people`}
  action={t`Import people`}
  text={t`Choose an Excel or CSV file with some of these columns. Empty cells change nothing, and existing people keep their passwords.`}
  wide={!!plan.value}
  disabled={!calls.length}
  {calls}
  {onsubmit}
  values={[file?.name]}
  {onclose}
>
  <CopyBox label={t`Columns`} text={COLUMNS.join()} />
  <Field label={t`Excel or CSV file`}>
    <!-- Without its value, the field also reports a corrected file of the same name. -->
    <input
      class="input"
      type="file"
      accept=".csv,.tsv,.txt,.xlsx,.xls,.ods"
      disabled={saved !== undefined}
      onclick={({ currentTarget }) => (currentTarget.value = '')}
      onchange={({ currentTarget }) =>
        ([file, encoding, givesAddresses] = [currentTarget.files?.[0], '', false])}
    />
  </Field>
  {#if plan.value?.Encoding}<EncodingField used={plan.value.Encoding} bind:chosen={encoding} />{/if}
  <Problem error={plan.error} />
  {#if groups.length}
    <Checkbox
      label={t`Create the missing groups`}
      hint={formatList(groups.map((path) => path.slice(1)))}
      disabled={saved !== undefined}
      bind:checked={createsGroups}
    />
  {/if}
  {#if readdressed.length}
    <Checkbox
      label={t`Give ${plural(readdressed.length, 'existing account')} another email address`}
      hint={t`Whoever has the new address can reset the password and open all files. Check below that each is the same person.`}
      disabled={saved !== undefined}
      bind:checked={givesAddresses}
    />
  {/if}
  {#if checked}
    {#if checked.Sheet}<p class="small soft">
        {t`Only the sheet “${checked.Sheet}” is read.`}
      </p>{/if}
    {#if checked.HeaderLine > 1 || checked.SkippedColumns.length}
      <p class="note is-warn">
        {#if checked.HeaderLine > 1}{t`Everything above line ${checked.HeaderLine} is skipped.`}{/if}
        {#if checked.SkippedColumns.length}{t`These columns are skipped: ${formatList(checked.SkippedColumns)}.`}{/if}
      </p>
    {/if}
    {#if wrong && groups.length && !createsGroups}<Problem
        error={t`Nobody is imported yet. Tick “Create the missing groups”, or correct the file`}
      />
    {:else if wrong && readdressed.length && !givesAddresses}<Problem
        error={t`Nobody is imported yet. Give each newcomer a username of their own, or tick the box above`}
      />
    {:else if wrong}<Problem
        error={t`Nobody is imported yet. Correct ${plural(wrong, 'row')} and choose the file again`}
      />
    {:else}<Outcome icon="people">
        {t`This creates ${plural(created, 'account')} and changes ${plural(rows.length - created, 'account')}.`}
        {#if offersInvitations}{t`Next, you can invite the new people by email.`}{/if}
      </Outcome>{/if}
    {#if newcomers.length && mail.value === false}<MailIsOff />{/if}
    <ImportRows {rows} missingGroups={groups} existing={checked.Existing} />
  {/if}
  {#snippet footer()}
    <span class="small soft" role="status">
      {#if saved !== undefined}{t`${formatNumber(saved)} of ${formatNumber(calls.length)}`}{/if}
    </span>
  {/snippet}
</ChangeDialog>
