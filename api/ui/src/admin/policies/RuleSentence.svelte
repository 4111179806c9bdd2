<script lang="ts">
  import SubjectName from '../../people/SubjectName.svelte';
  import ItemPath from '../ItemPath.svelte';
  import { actionsOf, conditionText, type Rule } from './rules';

  const PLACES_MAX = 4;
  let { rule, onclick }: { rule: Rule; onclick: () => void } = $props();
  const places = $derived(rule.resources.filter((place) => place !== 'acl' && place !== 'oidc'));
</script>

<button class="says" title="Edit this rule" {onclick}>
  <span class="word word-{rule.effect}">{rule.effect === 'deny' ? 'Block' : 'Allow'}</span>
  <span class="word">{actionsOf(rule)}</span>
  {#each rule.subjects as subject, index}{index ? ' and' : 'for'}
    <span class="word"><SubjectName {subject} /></span>{/each}
  {#each places.slice(0, PLACES_MAX) as place, index}{index ? '' : 'in'}
    <span class="word">
      {#if place.startsWith('acl:')}<ItemPath id={place.slice('acl:'.length)} />{:else}{place}{/if}
    </span>{/each}
  {#if places.length > PLACES_MAX}and {places.length - PLACES_MAX} more{/if}
  {#each Object.entries(rule.conditions) as [key, condition], index}{index ? ' and' : 'when'}
    <span class="word">{conditionText(key, condition)}</span>{/each}
</button>
