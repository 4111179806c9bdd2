<!-- The matching passage of a search result. Every second piece is a match. -->
<script lang="ts">
  let { pieces }: { pieces: string[] } = $props();
</script>

<bdi class="passage small soft clip">
  {#each pieces as piece, index (index)}{#if index % 2}<mark>
        {piece}
      </mark>{:else}{piece}{/if}{/each}
</bdi>

<style>
  :global(.row):has(.passage) {
    padding-block-end: 20px;
  }
  .passage {
    position: absolute;
    inset-block-end: 7px;
    max-inline-size: calc(100% - 110px);
    margin-inline-start: 30px;
  }
  mark {
    color: var(--text);
    background: var(--accent-soft);
    font-weight: 600;
  }
  @media (width < 640px) {
    .passage {
      max-inline-size: calc(100% - 50px);
      margin-inline-start: 38px;
    }
  }
</style>
