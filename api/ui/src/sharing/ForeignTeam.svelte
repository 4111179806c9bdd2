<!-- Says who gets into a cell through somebody else's team, and who decides that. -->
<script lang="ts">
  import { formatList, plural } from '../core/format';
  import type { Schema } from '../core/schema';
  import { t } from '../language/language';

  let { team, isTold }: { team: Schema<'skepForeignTeam'>; isTold: boolean } = $props();

  const members = $derived(
    team.MoreMembers
      ? [...team.Members, plural(team.MoreMembers, 'unnamed person', 'unnamed people')]
      : team.Members,
  );
  const editors = $derived([
    ...team.Editors,
    ...(team.MoreEditors ? [t`other people`] : []),
    t`the administrators`,
  ]);
</script>

<p class="note is-warn" role="status">
  <span class="anywhere">
    {members.length
      ? t`In the team ${team.Label} today: ${formatList(members)}.`
      : t`The team ${team.Label} has no members yet.`}
    {t`Anybody whom ${formatList(editors)} add to it gets access too.`}
    {#if isTold}{t`You are notified of each newcomer.`}{/if}
  </span>
</p>
