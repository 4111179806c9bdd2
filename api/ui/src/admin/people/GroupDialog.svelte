<script lang="ts">
  import { t } from '../../language/language';
  import { userPath } from '../../people/contacts';
  import TextField from '../../ui/TextField.svelte';
  import { skep, type Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import type { Group } from './accounts';
  import KeepApartField from './KeepApartField.svelte';

  let { parent, group, onclose }: { parent: string; group?: Group; onclose: () => void } = $props();

  const above = parent === '/' ? '' : parent;
  let typed = $state(group?.GroupLabel ?? '');
  let isApart = $state(group?.KeepApart ?? false);
  let seesAll = $state(group?.SeesEverybody ?? false);

  const name = $derived(typed === group?.GroupLabel ? typed : typed.trim());
  const isNamed = $derived(name !== group?.GroupLabel);
  const path = $derived(`${above}/${name}`);
  // An untouched box is not sent, so that it undoes nobody else's change.
  const KeepApart = $derived(isApart === !!group?.KeepApart ? undefined : isApart);
  const SeesEverybody = $derived(seesAll === !!group?.SeesEverybody ? undefined : seesAll);
  const call: Call = $derived([
    'PUT',
    userPath(name),
    {
      IsGroup: true,
      Uuid: group?.Uuid,
      GroupPath: parent,
      GroupLabel: name,
      KeepApart,
      SeesEverybody,
      CreateOnly: !group,
    },
  ]);
  const commands = $derived([
    ...(group ? [] : [skep('group', 'create', path)]),
    ...(SeesEverybody === false ? [skep('group', 'see-everybody', path, '--off')] : []),
    ...(group || isApart ? [skep('group', 'keep-apart', path, ...(isApart ? [] : ['--off']))] : []),
    ...(SeesEverybody ? [skep('group', 'see-everybody', path)] : []),
  ]);
</script>

<ChangeDialog
  title={group?.GroupLabel ?? t`New group`}
  subtitle={above && t`Inside ${above.slice(1)}`}
  action={group ? t`Save group` : t`Create group`}
  disabled={!name}
  calls={[call]}
  command={group && isNamed ? undefined : commands.join('\n')}
  values={[name, isApart, seesAll]}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={typed} />
  <KeepApartField bind:checked={isApart} bind:seesEverybody={seesAll} />
</ChangeDialog>
