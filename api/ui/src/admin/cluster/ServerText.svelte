<!-- A sentence of the server about the cluster, translated, with its commands set off. -->
<script lang="ts">
  import { messageOf } from '../../core/api';
  import { fromServer } from '../../language/server';

  let { text }: { text: string } = $props();
</script>

<span dir="auto">
  {#each messageOf(fromServer('cluster', text)).split('`') as part, index (index)}<span
      class={{ mono: index % 2 }}
    >
      {part}
    </span>{/each}
</span>

<style>
  span {
    overflow-wrap: anywhere;
  }
</style>
