<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import EncodingField from '../../ui/EncodingField.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import { decodeFile, mayDownload } from '../content';
  import type { Item } from '../item';
  import NoPreview from './NoPreview.svelte';
  import { offerPrint } from './printing.svelte';
  import Rendered from './Rendered.svelte';

  let { item, encoding = $bindable() }: { item: Item; encoding: string } = $props();

  const content = resource((signal) => decodeFile(item, signal, encoding));
  const printable = (shown: HTMLElement) => offerPrint({ make: () => shown.cloneNode(true) });
</script>

<Loaded resource={content}>
  {#snippet children({ IsText, Text, Complete, Encoding })}
    {#if IsText}
      <div {@attach printable}>
        {#if !Complete}<p class="note is-warn">
            {t`This is only the beginning.`}
            {#if mayDownload}{t`Download the file to see all of it.`}{/if}
          </p>{/if}
        <EncodingField used={Encoding} bind:chosen={encoding} />
        <Rendered {item} text={Text} />
      </div>
    {:else}<NoPreview {item} />{/if}
  {/snippet}
</Loaded>

<style>
  div {
    display: contents;
  }
</style>
