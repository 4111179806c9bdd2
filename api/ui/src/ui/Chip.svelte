<script lang="ts">
  import { t } from '../language/language';
  import Icon from './Icon.svelte';

  let { label, icon, onremove }: { label: string; icon?: string; onremove?: () => void } = $props();
</script>

<span class="chip">
  {#if icon}<Icon name={icon} small class="kind-{icon}" />{/if}
  <bdi class="clip">{label}</bdi>
  {#if onremove}<button type="button" aria-label={t`Remove ${label}`} onclick={onremove}>
      <Icon name="close" small />
    </button>{/if}
</span>

<style>
  .chip {
    max-inline-size: 100%;
  }
</style>
