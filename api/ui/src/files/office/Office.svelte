<!-- Fetches an office document or a CSV file for its frame. -->
<script lang="ts">
  import { resource } from '../../core/resource.svelte';
  import { region } from '../../language/language';
  import EncodingField from '../../ui/EncodingField.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import { decodeFile, readBytes } from '../content';
  import { extensionOf, kindOf, type Item } from '../item';
  import NoPreview from '../preview/NoPreview.svelte';
  import OfficeFrame from './OfficeFrame.svelte';

  let {
    item,
    encoding = $bindable(),
    onclose,
  }: { item: Item; encoding: string; onclose: () => void } = $props();

  const BYTES_MAX = 50 << 20;

  const fetched = resource(async (signal) => {
    const text = kindOf(item) === 'data' ? await decodeFile(item, signal, encoding) : undefined;
    if (!text && item.size > BYTES_MAX) return 'large' as const;
    if (text && !text.IsText) return 'damaged' as const;
    const content = text?.Text ?? (await readBytes(item, BYTES_MAX, signal));
    return {
      text,
      file: { content, name: item.name, extension: extensionOf(item), locale: region },
    };
  });
  const value = $derived(fetched.value);
</script>

<Loaded resource={fetched}>
  {#if typeof value === 'string'}<NoPreview {item} refusal={value} />
  {:else if value}
    {#if value.text}<EncodingField used={value.text.Encoding} bind:chosen={encoding} />{/if}
    {#key value}<OfficeFrame
        {item}
        file={value.file}
        isCut={value.text?.Complete === false}
        {onclose}
      />{/key}
  {/if}
</Loaded>
