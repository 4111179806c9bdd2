<!-- Chooses the person who takes over. -->
<script lang="ts">
  import { t } from '../../language/language';
  import type { Party } from '../../people/contacts';
  import PartyName from '../../people/PartyName.svelte';
  import PartyPicker from '../../people/PartyPicker.svelte';
  import IconButton from '../../ui/IconButton.svelte';

  let { leaverId, heir = $bindable() }: { leaverId: string; heir?: Party } = $props();
</script>

<PartyPicker
  label={t`Hand everything over to…`}
  onlyPeople
  except={[leaverId]}
  onpick={(party: Party) => (heir = party)}
/>
{#if heir}
  <div class="line">
    <span class="line grow"><PartyName party={heir} withLogin /></span>
    <IconButton icon="close" label={t`Remove ${heir.Label}`} onclick={() => (heir = undefined)} />
  </div>
{/if}
