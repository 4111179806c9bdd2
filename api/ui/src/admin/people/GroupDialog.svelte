<script lang="ts">
  import { t } from '../../language/language';
  import { userPath } from '../../people/contacts';
  import TextField from '../../ui/TextField.svelte';
  import { skep, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { findGroups, type Group } from './accounts';
  import KeepApartField from './KeepApartField.svelte';

  let { parent, group, onclose }: { parent: string; group?: Group; onclose: () => void } = $props();

  const above = parent === '/' ? '' : parent;
  let typed = $state(group?.GroupLabel ?? '');
  let isApart = $state(group?.KeepApart ?? false);

  const name = $derived(typed === group?.GroupLabel ? typed : typed.trim());
  const isNamed = $derived(name !== group?.GroupLabel);
  const path = $derived(`${above}/${name}`);
  // An untouched box is not sent, so that it undoes nobody else's change.
  const KeepApart = $derived(isApart === !!group?.KeepApart ? undefined : isApart);
  const call: Call = $derived([
    'PUT',
    userPath(name),
    { IsGroup: true, Uuid: group?.Uuid, GroupPath: parent, GroupLabel: name, KeepApart },
  ]);
  const commands = $derived([
    ...(group ? [] : [skep('group', 'create', path)]),
    ...(group || isApart ? [skep('group', 'keep-apart', path, ...(isApart ? [] : ['--off']))] : []),
  ]);

  const keyOf = (path: string) => path.normalize().toLowerCase().replace(/\s/g, '');

  /** Refuses a taken name, for which the call would change the group that has it. */
  async function check() {
    const groups = isNamed ? await findGroups() : [];
    const taken = groups.find(
      ({ FullPath, Uuid }) => Uuid !== group?.Uuid && keyOf(FullPath) === keyOf(path),
    );
    if (taken) throw new Error(t`There is already a group named ${taken.GroupLabel}`);
  }
</script>

<ChangeDialog
  title={group?.GroupLabel ?? t`New group`}
  subtitle={above && t`Inside ${above.slice(1)}`}
  action={group ? t`Save group` : t`Create group`}
  disabled={!name}
  calls={[call]}
  {check}
  command={group && isNamed ? undefined : commands.join('\n')}
  values={[name, isApart]}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={typed} />
  <KeepApartField bind:checked={isApart} />
</ChangeDialog>
