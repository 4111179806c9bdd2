<script lang="ts">
  interface Props {
    value: number;
    label: string;
    thin?: boolean;
    bad?: boolean;
  }
  let { value, label, thin, bad }: Props = $props();
  const end = $derived(`${Math.min(Math.max(value || 0, 0), 1) * 100}%`);
</script>

<svg class={['level', thin && 'level-thin', bad && 'is-bad']} role="img" aria-label={label}>
  <rect class="fill" width={end} height="100%" />
  <rect class="edge" x={end} width="2" height="100%" />
</svg>
