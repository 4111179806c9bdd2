<script lang="ts">
  import { t } from '../../language/language';
  import PartyPicker from '../../people/PartyPicker.svelte';
  import Dialog from '../../ui/Dialog.svelte';

  let { onchoose, onclose }: { onchoose: (login: string) => void; onclose: () => void } = $props();
</script>

<Dialog title={t`Who last saved the file?`} {onclose}>
  <PartyPicker
    label={t`Person`}
    onlyPeople
    onpick={({ Login = '' }) => {
      onchoose(Login);
      onclose();
    }}
  />
</Dialog>
