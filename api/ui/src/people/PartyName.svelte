<script lang="ts">
  import Avatar from '../ui/Avatar.svelte';
  import { isPerson, KIND_NAMES, type Party } from './contacts';

  let { party }: { party: Party } = $props();
</script>

<Avatar name={party.Label} size="m" kind={isPerson(party) ? undefined : 'team'} />
<span class="grow anywhere">
  <bdi>{party.Label}</bdi>
  {#if party.Kind !== 'person'}<span class="soft small">{KIND_NAMES[party.Kind]}</span>{/if}
</span>
