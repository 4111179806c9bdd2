<script lang="ts">
  let { name, size, kind }: { name: string; size?: 'm' | 'l' | 'xl'; kind?: 'team' | 'cell' } =
    $props();

  const words = $derived(
    name
      .toUpperCase()
      .split(/[\s._-]+/, 2)
      .map((word) => [...word]),
  );
  // The colour follows the first word, so that "ana" and "Ana Keller" look alike.
  const colour = $derived(
    (words[0].reduce((sum, letter) => sum + letter.charCodeAt(0), 0) % 6) + 1,
  );
</script>

<span
  class={['who', `who-${colour}`, size && `who-${size}`, kind && `who-${kind}`]}
  data-name={words.map((word) => word[0]).join('')}
  aria-hidden="true"
></span>
