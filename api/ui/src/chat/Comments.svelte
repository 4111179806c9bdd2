<script lang="ts">
  import type { Item } from '../files/item';
  import { t } from '../language/language';
  import Conversation from './Conversation.svelte';

  let { item }: { item: Item } = $props();
</script>

{#key item.id}<Conversation
    type="NODE"
    id={item.id}
    prompt={t`Write a comment`}
    empty={t`There are no comments yet.`}
  />{/key}
