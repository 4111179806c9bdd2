<script lang="ts">
  import { t } from '../../language/language';
  import SubjectName from '../../people/SubjectName.svelte';
  import ItemPath from '../ItemPath.svelte';
  import { actionsOf, conditionText, type Rule } from './rules';

  const PLACES_MAX = 4;
  let { rule, onclick }: { rule: Rule; onclick: () => void } = $props();
  const places = $derived(rule.resources.filter((place) => place !== 'acl' && place !== 'oidc'));
</script>

<button class="says" title={t`Edit this rule`} {onclick}>
  <span class="word word-{rule.effect}">{rule.effect === 'deny' ? t`Block` : t`Allow`}</span>
  <span class="word">{actionsOf(rule)}</span>
  {#each rule.subjects as subject, index}{index ? ` ${t`and`}` : t`for`}
    <span class="word"><SubjectName {subject} /></span>{/each}
  {#each places.slice(0, PLACES_MAX) as place, index}{index ? '' : t`in`}
    <span class="word">
      {#if place.startsWith('acl:')}<ItemPath id={place.slice('acl:'.length)} />{:else}{place}{/if}
    </span>{/each}
  {#if places.length > PLACES_MAX}{t`and ${places.length - PLACES_MAX} more`}{/if}
  {#each Object.entries(rule.conditions) as [key, condition], index}{index ? ` ${t`and`}` : t`when`}
    <span class="word">{conditionText(key, condition)}</span>{/each}
</button>
