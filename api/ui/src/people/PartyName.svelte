<script lang="ts">
  import Avatar from '../ui/Avatar.svelte';
  import { isPerson, KIND_NAMES, type Party } from './contacts';

  let { party, withLogin }: { party: Party; withLogin?: boolean } = $props();
</script>

<Avatar name={party.Label} size="m" kind={isPerson(party) ? undefined : 'team'} />
<span class="grow anywhere">
  <bdi>{(party.Kind === 'group' && party.GroupPath?.slice(1)) || party.Label}</bdi>
  {#if party.Kind !== 'person'}<span class="soft small">{KIND_NAMES[party.Kind]}</span>{/if}
  {#if withLogin && party.Login && party.Login !== party.Label}<span class="detail">
      <bdi>{party.Login}</bdi>
    </span>{/if}
</span>
