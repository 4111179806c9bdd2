<!-- Names the members who got their access between two messages. Many are collapsed. -->
<script lang="ts">
  import { plural } from '../core/format';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';

  let { members }: { members: Schema<'restCellAcl'>[] } = $props();

  const UNFOLDED_MAX = 3;
</script>

{#snippet lines()}
  {#each members as { RoleId, Label, Actions } (RoleId)}
    <p class="event">
      <Icon small name="person-add" />{Actions.some(({ Name }) => Name === 'write')
        ? t`${Label} got access (can edit)`
        : t`${Label} got access (can view)`}
    </p>
  {/each}
{/snippet}

{#if members.length > UNFOLDED_MAX}
  <details class="event-fold">
    <summary class="event">
      <Icon small name="people" />{t`${plural(members.length, 'member')} got access`}
    </summary>
    {@render lines()}
  </details>
{:else}{@render lines()}{/if}

<style>
  .event {
    line-height: 24px;
  }
</style>
