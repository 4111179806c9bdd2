<!-- Invites people one after the other. A refusal concerns only that person. -->
<script lang="ts">
  import { SvelteMap, SvelteSet } from 'svelte/reactivity';
  import { liveResource } from '../../core/changes.svelte';
  import { hasCode, messageOf } from '../../core/errors';
  import { formatNumber, plural } from '../../core/format';
  import { toast } from '../../core/overlays.svelte';
  import { resource } from '../../core/resource.svelte';
  import { t } from '../../language/language';
  import { invitePath, isMailOn, sendInvitation } from '../../people/invitations';
  import Checkbox from '../../ui/Checkbox.svelte';
  import Loaded from '../../ui/Loaded.svelte';
  import Outcome from '../../ui/Outcome.svelte';
  import Pager from '../../ui/Pager.svelte';
  import Problem from '../../ui/Problem.svelte';
  import type { Call } from '../calls';
  import ChangeDialog from '../ChangeDialog.svelte';
  import MailIsOff from './MailIsOff.svelte';
  import { listNewcomers, type Newcomer } from './newcomers';

  const PAGE_SIZE = 50;
  const REFUSALS = ['bad-request', 'conflict', 'forbidden', 'limit-reached', 'not-found'];

  interface Props {
    /** The default is everybody who has never signed in. */
    people?: Newcomer[];
    onclose: () => void;
  }
  let { people, onclose }: Props = $props();

  const mail = liveResource(isMailOn);
  const offered = resource(async (signal) => people ?? (await listNewcomers(signal)));
  /** The logins whose tick is not as it was at first. */
  const toggled = new SvelteSet<string>();
  const startsTicked = ({ invitation }: Newcomer) => !!people || !invitation?.isValid;
  const isTicked = (person: Newcomer) => startsTicked(person) !== toggled.has(person.login);
  const failures = new SvelteMap<string, string>();
  let invited = $state.raw<string[]>([]);
  let progress = $state<{ done: number; total: number }>();
  let offset = $state(0);
  let isClosed = false;

  const left = $derived.by(() => {
    const done = new Set(invited);
    return (offered.value ?? []).filter(({ login }) => !done.has(login));
  });
  const reachable = $derived(left.filter(({ email }) => email));
  const rankOf = ({ login, email }: Newcomer) => (failures.has(login) ? 0 : email ? 1 : 2);
  const rows = $derived(left.toSorted((one, other) => rankOf(one) - rankOf(other)));
  const chosen = $derived(reachable.filter(isTicked));
  const calls = $derived(chosen.map(({ login }): Call => ['POST', invitePath(login), {}]));

  $effect(() => () => (isClosed = true));

  function tick(some: Newcomer[], is: boolean) {
    for (const person of some)
      toggled[is === startsTicked(person) ? 'delete' : 'add'](person.login);
  }

  /** Returns false if this person was refused. Other failures would repeat, so they end the run. */
  async function invite(login: string) {
    try {
      await sendInvitation(login);
      return true;
    } catch (error) {
      if (!hasCode(error, ...REFUSALS)) throw error;
      failures.set(login, messageOf(error));
      return false;
    }
  }

  async function onsubmit() {
    const logins = chosen.map(({ login }) => login);
    const sent: string[] = [];
    failures.clear();
    try {
      for (const [done, login] of logins.entries()) {
        if (isClosed) break;
        progress = { done, total: logins.length };
        if (await invite(login)) sent.push(login);
      }
    } finally {
      invited = [...invited, ...sent];
      progress = undefined;
      offset = 0;
    }
    if (failures.size && !isClosed) return false;
    toast(t`${plural(invited.length, 'invitation is', 'invitations are')} on the way`);
  }
</script>

<ChangeDialog
  title={people?.length === 1 ? t`Invite ${people[0].name}` : t`Invite people`}
  action={chosen.length === 1 ? t`Send invitation` : t`Send invitations`}
  text={t`An invitation has a link at which the person chooses a password.`}
  disabled={!mail.value || !chosen.length}
  {calls}
  {onsubmit}
  values={[...toggled]}
  {onclose}
>
  {#if mail.value === false}<MailIsOff />{/if}
  <Problem error={mail.error} retry={mail.refresh} />
  {#if invited.length}<Outcome icon="mail">
      {t`${plural(invited.length, 'invitation is', 'invitations are')} on the way`}.
    </Outcome>{/if}
  {#if failures.size && !progress}<Problem
      error={t`${plural(failures.size, 'person', 'people')} couldn’t be invited`}
    />{/if}
  <Loaded resource={offered}>
    {#if reachable.length > 1}<Checkbox
        label={t`Everybody in this list`}
        hint={t`${formatNumber(chosen.length)} of ${formatNumber(reachable.length)}`}
        disabled={!!progress}
        bind:checked={() => chosen.length === reachable.length, (is) => tick(reachable, is)}
      />{/if}
    <ul class="people" aria-label={t`People`}>
      {#each rows.slice(offset, offset + PAGE_SIZE) as person (person.login)}
        {const { login, name, email, invitation } = $derived(person)}
        <li>
          <label class="choice grow">
            <input
              class="tick"
              type="checkbox"
              disabled={!email || !!progress}
              bind:checked={() => !!email && isTicked(person), (is) => tick([person], is)}
            />
            <span class="anywhere">
              <bdi>{name}</bdi>
              <span class="detail">
                <bdi>{login}</bdi> · <bdi>{email || t`No email address`}</bdi>
              </span>
              {#if invitation}<span class="detail">{invitation.text}</span>{/if}
              {#if failures.has(login)}<span class="small is-bad">{failures.get(login)}</span>{/if}
            </span>
          </label>
        </li>
      {:else}<li class="soft">{t`Nobody is waiting for an invitation.`}</li>{/each}
    </ul>
    <Pager bind:offset size={PAGE_SIZE} total={rows.length} />
  </Loaded>
  {#snippet footer()}
    <span class="small soft" role="status">
      {#if progress}{t`${formatNumber(progress.done)} of ${formatNumber(progress.total)}`}{/if}
    </span>
  {/snippet}
</ChangeDialog>

<style>
  li {
    padding-block: var(--s1);
  }
</style>
