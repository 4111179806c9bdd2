<!-- Shows plain text with its web addresses as links and its mentions marked. -->
<script lang="ts">
  let { text }: { text: string } = $props();
  // The matches are at the odd indexes.
  const parts = $derived(
    text.split(/(https?:\/\/\S*[^\s.,;:!?)]|\B@[\p{L}\p{N}_.@+-]*[\p{L}\p{N}_])/u),
  );
</script>

<p class="anywhere" dir="auto">
  {#each parts as part, index}{#if index % 2 === 0}<span>
        {part}
      </span>{:else if part.startsWith('@')}<span class="mention">{part}</span>{:else}<a
        class="textlink"
        href={part}
        target="_blank"
        rel="noreferrer"
      >
        {part}
      </a>{/if}{/each}
</p>

<style>
  span {
    white-space: pre-wrap;
  }
</style>
