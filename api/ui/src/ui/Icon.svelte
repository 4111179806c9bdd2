<script lang="ts">
  /** These icons are mirrored in right-to-left languages. */
  const POINTING = ['left', 'right', 'undo', 'share', 'send'];

  interface Props {
    name: string;
    small?: boolean;
    class?: string;
    label?: string;
  }
  let { name, small, class: extra, label }: Props = $props();
</script>

<svg
  class={['icon', small && 'icon-s', POINTING.includes(name) && 'points', extra]}
  role={label ? 'img' : undefined}
  aria-hidden={!label}
>
  {#if label}<title>{label}</title>{/if}
  <use href="#i-{name}" />
</svg>
