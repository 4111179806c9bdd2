<!-- Offers to close the path of a blocked item, if the item is in this workspace. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { openDialog } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import type { Schema } from '../../core/schema';
  import { isWithin } from '../../files/item';
  import { t } from '../../language/language';
  import ChangeDialog from '../ChangeDialog.svelte';
  import type { PolicyGroup, Rule } from '../policies/rules';
  import { closingRule, closingText, groupOf, isStored } from './closed-paths';
  import type { Workspace } from './workspaces';

  interface Props {
    workspace: Workspace;
    block: Schema<'idmACL'>;
    closed: PolicyGroup[];
  }
  let { workspace, block, closed }: Props = $props();

  const id = $derived(block.NodeID);
  const found = resource((signal) =>
    get<Schema<'ItemPath'>>(`/a/skep/path/${encodeURIComponent(id)}`, { signal }),
  );
  const rule = $derived.by(() => {
    const { Path: path = '', DatasourcePath: datasourcePath } = found.value ?? {};
    // Without a name below the datasource, the rule would match every file.
    if (!datasourcePath?.includes('/') || !isWithin(path, workspace.Slug)) return undefined;
    return closingRule(workspace, { role: block.RoleID, path, datasourcePath });
  });

  function close(rule: Rule) {
    openDialog(ChangeDialog, {
      title: t`Also close this path`,
      subtitle: rule.description,
      text: closingText(workspace),
      action: t`Close path`,
      calls: [['PUT', '/a/policy', groupOf(workspace, rule)]],
    });
  }
</script>

{#if rule}
  <span class="offer">
    {#if !isStored(rule, closed)}<button class="btn btn-s" onclick={() => close(rule)}>
        {t`Also close this path`}
      </button>{/if}
  </span>
{/if}

<style>
  .offer {
    display: grid;
    gap: var(--s2);
    justify-items: start;
    padding-block: var(--s2);
  }
</style>
