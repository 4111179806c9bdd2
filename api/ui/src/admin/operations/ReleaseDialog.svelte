<!-- Releases a blocked file that the lists lack, because they show only the newest. -->
<script lang="ts">
  import { t } from '../../language/language';
  import TextField from '../../ui/TextField.svelte';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { onclose }: { onclose: () => void } = $props();
  let typed = $state('');
  // The page ends the refusal with a full stop, which is easily copied too.
  const id = $derived(/\d+-\d+(?=\D*$)/.exec(typed)?.[0] ?? '');
</script>

<ChangeDialog
  title={t`Release a file`}
  action={t`Release`}
  danger
  disabled={!id}
  text={t`Everybody with access can download this file and its copies, although it may be harmful. No later scan blocks it.`}
  calls={[['POST', `/a/skep/scan/release/${id}`, {}]]}
  command={skep('scan', 'release', id, '--yes')}
  {onclose}
>
  <TextField
    label={t`ID of the file`}
    hint={t`The message that refuses the download names it, such as 2-1742.`}
    bind:value={typed}
  />
</ChangeDialog>
