<!-- Says whom the people outside all groups and roles that are kept apart see, and changes it. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { openDialog } from '../../core/overlays.svelte';
  import { t } from '../../language/language';
  import type { Role } from '../../people/contacts';
  import { skep } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';

  let { hasCircles }: { hasCircles: boolean } = $props();

  const PATH = '/a/role/ROOT_GROUP';
  const root = liveResource((signal) => get<Role>(PATH, { signal }));
  const seesEverybody = $derived(root.value?.SeesEverybody ?? false);
  const action = $derived(
    seesEverybody ? t`Let them see only each other` : t`Let them see everybody`,
  );

  const change = () =>
    openDialog(ChangeDialog, {
      title: t`People who are not kept apart`,
      text: seesEverybody
        ? t`First give central staff a role or group that sees everybody.`
        : t`Every new account will then see the people of all groups, until it is kept apart.`,
      action,
      calls: [['PUT', PATH, { SeesEverybody: !seesEverybody }]],
      command: skep('group', 'see-everybody', '/', ...(seesEverybody ? ['--off'] : [])),
    });
</script>

{#if root.value && (hasCircles || seesEverybody)}
  <section class="section">
    <h2>{t`People who are not kept apart`}</h2>
    <p>
      {seesEverybody
        ? t`They see everybody. That includes new accounts, and people who lose their last role that is kept apart.`
        : t`They see only each other, unless they have a role or group that sees everybody.`}
    </p>
    <div><button class="btn" onclick={change}>{action}</button></div>
  </section>
{/if}
