<script lang="ts">
  import { unreadIn } from '../chat/unread.svelte';
  import { plural } from '../core/format';
  import Icon from '../ui/Icon.svelte';

  let { cell, members }: { cell: string; members?: number } = $props();
  const unread = $derived(unreadIn(cell));
</script>

{#if unread}
  <span class="count" role="img" aria-label={plural(unread, 'unread message')}>
    {unread > 99 ? '99+' : unread}
  </span>
{:else if members}
  <span class="tiny soft line" role="img" aria-label={plural(members, 'person', 'people')}>
    <Icon small name="people" />{members}
  </span>
{/if}

<style>
  span {
    flex: none;
    margin-inline-start: auto;
    gap: 2px;
  }
</style>
