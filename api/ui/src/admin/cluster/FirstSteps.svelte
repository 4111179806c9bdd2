<!-- Lists what a new cluster still lacks, and says how old its last backup is. -->
<script lang="ts">
  import { get } from '../../core/api';
  import { liveResource } from '../../core/changes.svelte';
  import { formatDuration } from '../../core/format';
  import type { Schema } from '../../core/schema';
  import { session } from '../../core/session.svelte';
  import { recall, remember } from '../../core/storage';
  import { t } from '../../language/language';
  import { isMailOn } from '../../people/invitations';
  import Icon from '../../ui/Icon.svelte';
  import { lacksAddress, readOwnAccount } from '../people/accounts';
  import { countSignedIn } from '../people/newcomers';
  import type { Overview } from './cluster';

  const HIDDEN_KEY = `first-steps-hidden.${session.user.id}`;

  let { overview }: { overview: Overview } = $props();
  let isHidden = $state(recall(HIDDEN_KEY, false));

  const setup = liveResource(async (signal) => {
    if (isHidden) return undefined;
    const [hasMail, account, signedIn, { Factors }] = await Promise.all([
      isMailOn(signal),
      readOwnAccount(signal),
      countSignedIn(signal),
      get<Schema<'FactorList'>>('/a/skep/factors', { signal }),
    ]);
    return {
      hasMail,
      hasAddress: !lacksAddress(account),
      hasPeople: signedIn > 1,
      hasFactor: Factors.length > 0,
    };
  });
  const { last_success_at: backedUpAt, schedule } = $derived(overview.status.backup);
  const steps = $derived([
    {
      isDone: !!session.organisation.name,
      icon: 'workspace',
      href: '/admin/settings?form=organisation',
      label: t`Name your organisation`,
      why: t`People see the name when they sign in.`,
    },
    {
      isDone: setup.value?.hasMail && setup.value.hasAddress,
      icon: 'mail',
      href: '/admin/settings?form=mail',
      label: t`Set up email`,
      why: setup.value?.hasMail
        ? t`Your own account has no address yet.`
        : t`Invitations and password resets need it.`,
    },
    {
      isDone: setup.value?.hasPeople,
      icon: 'person-add',
      href: '/admin/people',
      label: t`Invite your colleagues`,
      why: t`Nobody else has signed in yet.`,
    },
    {
      isDone: setup.value?.hasFactor,
      icon: 'shield',
      href: '/me/security',
      label: t`Turn on two-step sign-in`,
      why: t`Your password alone opens everybody’s files.`,
    },
    {
      isDone: !!backedUpAt,
      icon: 'archive',
      href: '/admin/backups',
      label: t`Make a backup`,
      why: schedule ? t`It is scheduled, but none has succeeded yet.` : t`There is none yet.`,
    },
  ]);
  const left = $derived(setup.value && !isHidden ? steps.filter(({ isDone }) => !isDone) : []);

  function hide() {
    isHidden = true;
    remember(HIDDEN_KEY, true);
  }
</script>

{#if left.length}
  <section aria-label={t`Left to do`}>
    <header class="line">
      <h2 class="grow">{t`Left to do`}</h2>
      <button class="btn btn-s" onclick={hide}>{t`Hide this list`}</button>
    </header>
    <ul>
      {#each left as { icon, href, label, why } (href)}
        <li>
          <Icon name={icon} />
          <span><a class="textlink" {href}>{label}</a><span class="detail">{why}</span></span>
        </li>
      {/each}
    </ul>
  </section>
{/if}
{#if backedUpAt || isHidden}
  <p class="line small soft">
    <Icon name="archive" small />
    <a class="textlink" href="/admin/backups">
      {backedUpAt
        ? t`The last good backup is ${formatDuration(Math.max(0, overview.time - backedUpAt))} old.`
        : t`There is no backup yet.`}
    </a>
  </p>
{/if}

<style>
  section {
    padding: var(--s3) 18px var(--s4);
    border: 1px solid var(--line-edge);
    border-radius: 12px;
  }
  ul {
    display: grid;
    grid-template-columns: repeat(auto-fill, minmax(min(240px, 100%), 1fr));
    gap: var(--s3) var(--s4);
    margin-block-start: var(--s2);
  }
  li {
    display: flex;
    gap: 10px;
  }
  .detail {
    margin-block-start: 3px;
  }
</style>
