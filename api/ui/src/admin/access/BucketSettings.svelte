<script lang="ts">
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Chip from '../../ui/Chip.svelte';

  let { bucket }: { bucket: Schema<'skepBucket'> } = $props();
</script>

<div>
  <Chip label={bucket.IsPublic ? t`Public` : t`Not public`} />
  {#if bucket.Rules?.IsVersioned}<Chip label={t`Versioned`} />{/if}
  {#if bucket.Rules?.IsExpiring}<Chip label={t`Expiring`} />{/if}
  {#if bucket.Rules?.IsLocked}<Chip label={t`Object lock`} />{/if}
</div>
{#if !bucket.Rules}<span class="detail">{t`Its rules cannot be read right now.`}</span>{/if}

<style>
  div {
    display: flex;
    flex-wrap: wrap;
    gap: 4px;
  }
</style>
