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
  let name = $state(group?.GroupLabel ?? '');
  let isApart = $state(group?.KeepApart ?? false);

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
</script>

<ChangeDialog
  title={group ? name : t`New group`}
  subtitle={above && t`Inside ${above.slice(1)}`}
  action={group ? t`Save group` : t`Create group`}
  calls={[call]}
  command={commands.join('\n')}
  values={[name, isApart]}
  {onclose}
>
  {#if !group}<TextField label={t`Name`} required bind:value={name} />{/if}
  <KeepApartField bind:checked={isApart} />
</ChangeDialog>
