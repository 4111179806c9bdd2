<!-- A path such as `common-files/Plans`, with suggestions from the folder typed so far. -->
<script lang="ts">
  import { query } from '../core/api';
  import { resource } from '../core/resource.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import TextField from './TextField.svelte';

  interface Props {
    label: string;
    hint?: string;
    value: string;
    required?: boolean;
  }
  let { value = $bindable(), ...field }: Props = $props();

  const id = $props.id();
  const folder = $derived(value.slice(0, value.lastIndexOf('/') + 1));
  const suggestions = resource(async (signal) => {
    if (!folder) return session.workspaces.map(({ slug }) => slug);
    const found = await query<{ Nodes?: { Path: string }[] }>(
      '/a/tree/stats',
      { NodePaths: [`${folder}*`], Limit: 200 },
      { signal },
    );
    return found.Nodes?.map((node) => node.Path) ?? [];
  });
</script>

<TextField {...field} list={id} placeholder={t`workspace/folder`} bind:value />
<datalist {id}>
  {#each suggestions.value ?? [] as path}<option value={path}></option>{/each}
</datalist>
