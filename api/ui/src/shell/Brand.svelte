<script lang="ts">
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';

  const { name, logo } = $derived(session.organisation);
</script>

<a class="brand" translate="no" href="/f" title={name || undefined}>
  {#if logo}<img src={logo} alt={name ? '' : t`Files`} />{:else}<Icon name="skep" />{/if}
  {#if name}<bdi class="clip">{name}</bdi>{:else if !logo}skep{/if}
</a>

<style>
  /* Most logos are drawn for white paper. */
  img {
    flex: none;
    max-inline-size: 180px;
    max-block-size: 30px;
    padding: 2px;
    border-radius: 6px;
    background: #fff;
  }
  img:has(+ bdi) {
    max-inline-size: 72px;
  }
</style>
