<!-- Shows plain text with its web addresses as links and its mentions marked. -->
<script lang="ts">
  /** Every second piece is a mention. */
  let { pieces }: { pieces: string[] } = $props();

  const parts = $derived(
    pieces.flatMap((piece, place) =>
      place % 2
        ? [{ text: piece, kind: 'mention' }]
        : piece
            .split(/(https?:\/\/\S*[^\s.,;:!?)])/u)
            .map((text, index) => ({ text, kind: index % 2 ? 'link' : 'plain' })),
    ),
  );
</script>

<p class="anywhere" dir="auto">
  {#each parts as { text, kind }}{#if kind === 'plain'}<span>
        {text}
      </span>{:else if kind === 'mention'}<span class="mention">{text}</span>{:else}<a
        class="textlink"
        href={text}
        target="_blank"
        rel="noreferrer"
      >
        {text}
      </a>{/if}{/each}
</p>

<style>
  span {
    white-space: pre-wrap;
  }
</style>
