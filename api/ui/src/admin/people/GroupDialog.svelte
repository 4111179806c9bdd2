<script lang="ts">
  import { t } from '../../language/language';
  import { userPath } from '../../people/contacts';
  import TextField from '../../ui/TextField.svelte';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { parent, onclose }: { parent: string; onclose: () => void } = $props();

  const above = parent === '/' ? '' : parent;
  let name = $state('');
</script>

<ChangeDialog
  title={t`New group`}
  subtitle={above && t`Inside ${above.slice(1)}`}
  action={t`Create group`}
  calls={[['PUT', userPath(name), { IsGroup: true, GroupPath: parent, GroupLabel: name }]]}
  command={skep('group', 'create', `${above}/${name}`)}
  {onclose}
>
  <TextField label={t`Name`} required bind:value={name} />
</ChangeDialog>
