<script lang="ts">
  import type { Item } from '../files/item';
  import Conversation from './Conversation.svelte';

  let { item }: { item: Item } = $props();
</script>

{#key item.id}<Conversation
    type="NODE"
    id={item.id}
    prompt="Write a comment"
    empty="There are no comments yet."
  />{/key}
