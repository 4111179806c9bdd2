<!-- Whom the members of a group or role see, with a warning of what stays open to all. -->
<script lang="ts">
  import { formatList } from '../../core/format';
  import { session } from '../../core/session.svelte';
  import { t } from '../../language/language';
  import Checkbox from '../../ui/Checkbox.svelte';

  interface Props {
    checked: boolean;
    seesEverybody: boolean;
  }
  let { checked = $bindable(), seesEverybody = $bindable() }: Props = $props();

  const open = $derived(
    session.workspaces
      .filter(({ defaultRights, isPersonal }) => defaultRights && !isPersonal)
      .map(({ label }) => label),
  );
</script>

<Checkbox
  label={t`Keep apart`}
  hint={t`Its members find only each other in Contacts, and can add nobody else to a cell or team. Existing cells keep their members.`}
  disabled={seesEverybody}
  bind:checked
/>
{#if checked}
  <p class="note is-warn" role="status">
    <span class="anywhere">
      {t`Central staff need a role or group that sees everybody in order to find these people.`}
      {t`This closes no workspace.`}
      {#if open.length}{t`All colleagues can still open ${formatList(open)}, and see each other’s files there. Change that under Workspaces.`}{/if}
    </span>
  </p>
{/if}
<Checkbox
  label={t`Sees everybody`}
  hint={t`Its members also find the people who are kept apart, unless they are kept apart themselves.`}
  disabled={checked}
  bind:checked={seesEverybody}
/>
