<script lang="ts">
  import type { HTMLButtonAttributes } from 'svelte/elements';
  import Icon from './Icon.svelte';

  type Props = HTMLButtonAttributes & { icon: string; label: string; small?: boolean };
  let { icon, label, small, class: extra, children, ...rest }: Props = $props();
</script>

<button
  type="button"
  class={['btn-icon', small && 'btn-icon-s', extra]}
  aria-label={label}
  title={label}
  {...rest}
>
  <Icon name={icon} {small} />{@render children?.()}
</button>
