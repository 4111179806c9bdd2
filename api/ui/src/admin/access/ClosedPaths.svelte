<script lang="ts">
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import SubjectName from '../../people/SubjectName.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import ChangeDialog from '../ChangeDialog.svelte';
  import { checkGroup, type PolicyGroup } from '../policies/rules';

  let { closed }: { closed: PolicyGroup[] } = $props();

  function reopen(group: PolicyGroup) {
    openDialog(ChangeDialog, {
      title: t`Open this path again`,
      text: t`Items that are blocked themselves stay blocked.`,
      action: t`Open path`,
      check: () => checkGroup(group),
      calls: [['DELETE', `/a/policy/${encodeURIComponent(group.Uuid)}`]],
    });
  }
</script>

<ul class="people">
  {#each closed as group (group.Uuid)}
    <li>
      <span class="grow anywhere">
        {#each group.Policies as rule (rule)}
          <span class="line wrap">
            {#each rule.subjects as subject, index (index)}<SubjectName {subject} />{/each}
          </span>
          <span class="detail">{t`Closed path: ${rule.description}`}</span>
        {/each}
      </span>
      <IconButton
        icon="close"
        small
        label={t`Open this path again`}
        onclick={() => reopen(group)}
      />
    </li>
  {/each}
</ul>
