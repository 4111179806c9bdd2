<!-- Creates and changes many accounts. After a failure, the same file can be imported again. -->
<script lang="ts">
  import { get, put } from '../../core/api';
  import { changed } from '../../core/changes.svelte';
  import { messageOf } from '../../core/errors';
  import { plural } from '../../core/format';
  import { resource } from '../../core/resource.svelte';
  import { ifMissing } from '../../files/listing';
  import { t } from '../../language/language';
  import { userPath } from '../../people/contacts';
  import CopyBox from '../../ui/CopyBox.svelte';
  import Field from '../../ui/Field.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Problem from '../../ui/Problem.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { listGroups } from './accounts';
  import { parseCsv } from './csv';

  const COLUMNS = ['username', 'name', 'email', 'group', 'password'];
  const ROWS_MAX = 500;

  let { onclose }: { onclose: () => void } = $props();
  let files = $state<FileList>();

  const plan = resource(async (signal) => {
    if (!files?.length) return [];
    const [header = [], ...rows] = parseCsv(await files[0].text());
    if (!header.includes('username') || header.some((column) => !COLUMNS.includes(column)))
      throw new Error(t`The first line must name the columns`);
    if (rows.length > ROWS_MAX) throw new Error(t`A file can have at most ${ROWS_MAX} people`);
    const groups = ['/', ...(await listGroups(signal))];
    const changes = new Map<string, { login: string; isNew: boolean; call: Call }>();
    for (const [index, row] of rows.entries()) {
      const [login, displayName, email, group, password] = COLUMNS.map(
        (column) => row[header.indexOf(column)] || undefined,
      );
      const GroupPath = group?.replace(/^\/?/, '/');
      if (!login || changes.has(login))
        throw new Error(t`Line ${index + 2} needs a username of its own`);
      if (GroupPath && !groups.includes(GroupPath)) throw new Error(t`There is no group ${group}`);
      const stored = await get<{ Attributes?: { profile?: string } }>(userPath(login), {
        signal,
      }).catch(ifMissing);
      // Anybody can create an external user under the login of a future colleague.
      if (stored?.Attributes?.profile === 'shared')
        throw new Error(t`The username ${login} belongs to an external contact`);
      const isNew = !stored;
      const body = {
        CreateOnly: isNew,
        GroupPath,
        Password: isNew ? password : undefined,
        Attributes: { displayName, email, profile: isNew ? 'standard' : undefined },
      };
      changes.set(login, { login, isNew, call: ['PUT', userPath(login), body] });
    }
    return [...changes.values()];
  });
  const changes = $derived(plan.error || plan.loading ? [] : (plan.value ?? []));
  const created = $derived(changes.filter(({ isNew }) => isNew).length);

  async function onsubmit() {
    try {
      for (const {
        login,
        call: [, path, body],
      } of changes) {
        await put(path, body).catch((error) => {
          void plan.refresh();
          throw new Error(t`The import stopped at ${login}. ${messageOf(error)}`);
        });
      }
    } finally {
      changed();
    }
  }
</script>

<ChangeDialog
  title={t`Import people`}
  action={t`Import people`}
  text={t`Choose a CSV file with some of these columns. Empty cells change nothing, and existing people keep their passwords.`}
  disabled={!changes.length}
  calls={changes.map(({ call }) => call)}
  {onsubmit}
  {onclose}
>
  <CopyBox label={t`Columns`} text={COLUMNS.join()} />
  <Field label={t`CSV file`}><input class="input" type="file" accept=".csv" bind:files /></Field>
  <Problem error={plan.error} />
  {#if changes.length}<Outcome icon="people">
      {t`This creates ${plural(created, 'account')} and changes ${plural(changes.length - created, 'account')}.`}
    </Outcome>{/if}
</ChangeDialog>
