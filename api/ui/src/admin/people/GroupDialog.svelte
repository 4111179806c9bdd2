<script lang="ts">
  import { userPath } from '../../people/contacts';
  import TextField from '../../ui/TextField.svelte';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { parent, onclose }: { parent: string; onclose: () => void } = $props();

  const above = parent === '/' ? '' : parent;
  let name = $state('');
</script>

<ChangeDialog
  title="New group"
  subtitle={above && `Inside ${above.slice(1)}`}
  action="Create group"
  calls={[['PUT', userPath(name), { IsGroup: true, GroupPath: parent, GroupLabel: name }]]}
  command={skep('group', 'create', `${above}/${name}`)}
  {onclose}
>
  <TextField label="Name" required bind:value={name} />
</ChangeDialog>
