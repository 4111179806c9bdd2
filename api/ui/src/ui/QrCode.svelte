<script lang="ts">
  import { t } from '../language/language';

  let { svg }: { svg: string } = $props();
</script>

<img alt={t`QR code`} width="180" height="180" src="data:image/svg+xml,{encodeURIComponent(svg)}" />

<style>
  img {
    justify-self: center;
    border-radius: var(--radius-2);
    background: white;
  }
</style>
