<script lang="ts">
  import { query } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { plural } from '../../core/format';
  import { toggled } from '../../core/forms';
  import { openDialog, openMenu } from '../../core/overlays.svelte';
  import { route } from '../../core/router.svelte';
  import type { Schema } from '../../core/schema';
  import { t } from '../../language/language';
  import Fold from '../../ui/Fold.svelte';
  import Icon from '../../ui/Icon.svelte';
  import IconButton from '../../ui/IconButton.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Screen from '../../ui/Screen.svelte';
  import Tabs from '../../ui/Tabs.svelte';
  import { skep, type Call } from '../calls';
  import { asking, editing } from '../menu';
  import { askToDiscard } from '../Unsaved.svelte';
  import DraftRule from './DraftRule.svelte';
  import RuleDialog from './RuleDialog.svelte';
  import { checkGroup, groupWith, KINDS, newDraft, type Draft } from './rules';
  import RuleSentence from './RuleSentence.svelte';
  import WhoCan from './WhoCan.svelte';

  const stored = liveResource((signal) =>
    query<Schema<'idmListPolicyGroupsResponse'>>('/a/policy', {}, { signal }),
  );
  const rules = $derived(
    stored.value?.PolicyGroups.flatMap((group) =>
      group.Policies.map((rule) => ({ group, rule })),
    ) ?? [],
  );

  let kind = $state('acl');
  let draft = $state.raw<Draft>();
  let isAsking = $state(route.query.has('user') || matchMedia('(width >= 1100px)').matches);

  const rulesOf = (kind: string, source: 'own' | 'built in') =>
    rules.filter(
      ({ group }) => group.ResourceGroup === kind && group.IsDefault === (source === 'built in'),
    );

  /** There is only one draft, so that of another rule has to go first. */
  async function edit(from: Draft) {
    if (draft && from !== draft) {
      if (!(await askToDiscard([draft.rule.description]))) return;
      draft = undefined;
    }
    openDialog(RuleDialog, { draft: from, ondraft: (edited) => (draft = edited) });
  }

  function removalOf({ group, rule }: Draft) {
    const whole: Call = ['DELETE', `/a/policy/${encodeURIComponent(group.Uuid)}`];
    if (group.IsDefault)
      return asking({
        label: t`Reset`,
        icon: 'undo',
        name: group.Name,
        text: t`All rules of this built-in policy return to their original form.`,
        call: whole,
        command: skep('policy', 'reset', group.Uuid),
      });
    const Policies = toggled(group.Policies, rule);
    return asking({
      label: t`Delete rule`,
      name: rule.description || group.Name,
      text: t`It stops applying at once, on all nodes.`,
      call: Policies.length ? ['PUT', '/a/policy', { ...group, Policies }] : whole,
      check: () => checkGroup(group),
    });
  }
</script>

{#snippet ruleset(entries: Draft[])}
  <ol class="ruleset">
    {#each entries as entry (`${entry.group.Uuid}/${entry.rule.id}`)}
      {const name = $derived(entry.rule.description || entry.group.Name)}
      <li class="rule">
        <h2>{name}</h2>
        <IconButton
          icon="more"
          small
          label={t`Actions for ${name}`}
          aria-haspopup="menu"
          onclick={(event) =>
            openMenu(event, name, [[editing(() => edit(entry)), removalOf(entry)]])}
        />
        <RuleSentence rule={entry.rule} onclick={() => edit(entry)} />
      </li>
    {:else}<li class="rule soft">
        {t`You have no rules here yet. A rule can block by person, IP address, time or app.`}
      </li>{/each}
  </ol>
{/snippet}

<Screen title={t`Security policies`}>
  {#snippet actions()}
    {#if !isAsking}<button class="btn" onclick={() => (isAsking = true)}>{t`Who can…`}</button>{/if}
    <button class={['btn', { 'btn-main': !draft }]} onclick={() => edit(newDraft(kind))}>
      <Icon name="plus" />{t`New rule`}
    </button>
  {/snippet}
  {#snippet tabs()}<Tabs
      label={t`What the rules are about`}
      tabs={KINDS.map((tab) => ({ ...tab, count: rulesOf(tab.id, 'own').length }))}
      bind:value={kind}
    />{/snippet}
  {#if draft}{#key draft}<DraftRule
        {draft}
        onedit={() => edit(draft!)}
        onclose={() => (draft = undefined)}
      />{/key}{/if}
  <Loaded resource={stored}>
    {@render ruleset(rulesOf(kind, 'own'))}
    <Fold label={plural(rulesOf(kind, 'built in').length, 'built-in rule')}>
      {@render ruleset(rulesOf(kind, 'built in'))}
    </Fold>
  </Loaded>
  <p class="small faint">
    {t`“Block” always overrides “Allow”. You can’t save a rule that would lock you out.`}
  </p>
</Screen>
{#if isAsking}<WhoCan draft={draft && groupWith(draft)} onclose={() => (isAsking = false)} />{/if}
