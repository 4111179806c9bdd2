<!-- The "Keep apart" setting of a group or role, with a warning of what stays open to all. -->
<script lang="ts">
  import { formatList } from '../../core/format';
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';

  let { checked = $bindable() }: { checked: boolean } = $props();

  const open = $derived(
    session.workspaces
      .filter(({ defaultRights, isPersonal }) => defaultRights && !isPersonal)
      .map(({ label }) => label),
  );
</script>

<Checkbox
  label={t`Keep apart`}
  hint={t`Its members find only each other in Contacts, and can add nobody else to a cell or team. Existing cells keep their members.`}
  bind:checked
/>
{#if checked}
  <p class="note is-warn" role="status">
    <span class="anywhere">
      {t`This closes no workspace.`}
      {#if open.length}{t`All colleagues can still open ${formatList(open)}, and see each other’s files there. Change that under Workspaces.`}{/if}
    </span>
  </p>
{/if}
