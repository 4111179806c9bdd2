<script lang="ts">
  import type { Snippet } from 'svelte';
  import Bell from '../activity/Bell.svelte';
  import { isTyping, openDialog, openMenu } from '../core/overlays.svelte';
  import { preferences } from '../core/preferences.svelte';
  import { navigate, route } from '../core/router.svelte';
  import { session } from '../core/session.svelte';
  import { dropTarget } from '../files/drag';
  import { t } from '../language/language';
  import Avatar from '../ui/Avatar.svelte';
  import Icon from '../ui/Icon.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Brand from './Brand.svelte';
  import Places from './Places.svelte';
  import { searchBox } from './search-box.svelte';
  import Shortcuts from './Shortcuts.svelte';

  interface Props {
    title: string;
    /** Items can be dropped on a crumb that names its `folder`. */
    crumbs?: { label: string; href?: string; folder?: string }[];
    side?: Snippet;
    children: Snippet;
  }
  let { title, crumbs, side, children }: Props = $props();

  const trail = $derived(crumbs ?? [{ label: title }]);
  const searchUrl = $derived.by(() => {
    const at = route.query.get('at');
    const from = route.parts[0] === 'f' && route.parts.slice(1).join('/');
    const asked = { q: searchBox.text, ...(at && { at }), ...(from && { from }) };
    return `/search?${new URLSearchParams(asked)}`;
  });
  let search = $state<HTMLInputElement>();
  let isSideOpen = $state(false);

  $effect(() => {
    document.documentElement.dataset.open = isSideOpen ? 'side' : '';
  });

  $effect(() => {
    if (route.path) searchBox.text = '';
  });

  function onkeydown(event: KeyboardEvent) {
    if (event.key === 'Escape') isSideOpen = false;
    if (isTyping(event)) return;
    if (event.key === '/') search?.focus();
    else if (event.key === '?') openDialog(Shortcuts, {});
    else return;
    event.preventDefault();
  }

  function onsubmit(event: SubmitEvent) {
    event.preventDefault();
    navigate(searchUrl);
  }

  function closeSide(event: MouseEvent) {
    if (!(event.target as Element).closest('[aria-expanded]')) isSideOpen = false;
  }

  function openAccountMenu(event: MouseEvent) {
    const isDark =
      preferences.theme === 'system'
        ? matchMedia('(prefers-color-scheme: dark)').matches
        : preferences.theme === 'dark';
    const links = session.links.map(({ Label, Url }) => ({
      label: Label,
      icon: 'globe',
      run: () => open(Url, '_blank', 'noreferrer'),
    }));
    openMenu(event, session.user.name, [
      [
        { label: t`Settings`, icon: 'settings', run: () => navigate('/me/profile') },
        { label: t`Connect a device`, icon: 'device', run: () => navigate('/me/devices') },
        ...(session.hasConsole
          ? [{ label: t`Administration`, icon: 'cluster', run: () => navigate('/admin/overview') }]
          : []),
        {
          label: isDark ? t`Light theme` : t`Dark theme`,
          icon: 'sun',
          run: () => (preferences.theme = isDark ? 'light' : 'dark'),
        },
        {
          label: t`Keyboard shortcuts`,
          icon: 'info',
          keys: '?',
          run: () => openDialog(Shortcuts, {}),
        },
      ],
      ...(links.length > 0 ? [links] : []),
      [{ label: t`Sign out`, icon: 'key', run: session.signOut }],
    ]);
  }
</script>

<svelte:head><title>{title} · {session.organisation.name || 'Skep'}</title></svelte:head>
<svelte:window {onkeydown} onclick={closeSide} />

<div class="app">
  <header class="head">
    <IconButton
      class="only-phone"
      icon="menu"
      label={t`Menu`}
      aria-expanded={isSideOpen}
      onclick={() => (isSideOpen = !isSideOpen)}
    />
    {#if trail.at(-2)?.folder}
      <a class="btn-icon only-phone" href={trail.at(-2)?.href} aria-label={t`Parent folder`}>
        <Icon name="left" />
      </a>
    {/if}
    <Brand />
    <nav aria-label={t`Path`} class="grow">
      <ol class="path">
        {#each trail as crumb, index (index)}
          <li>
            {#if index > 0}<Icon name="right" small />{/if}
            <a
              class="clip"
              href={crumb.href ?? route.path}
              aria-current={index === trail.length - 1 ? 'page' : undefined}
              {@attach dropTarget(crumb.folder)}
            >
              <bdi>{crumb.label}</bdi>
            </a>
          </li>
        {/each}
      </ol>
    </nav>
    {#if route.parts[0] !== 'search'}
      <form class="search" role="search" {onsubmit}>
        <Icon name="search" small />
        <input
          type="search"
          aria-label={t`Search`}
          placeholder={t`Search`}
          bind:value={searchBox.text}
          bind:this={search}
        />
        <kbd aria-hidden="true">/</kbd>
      </form>
      <a class="btn-icon only-phone" href={searchUrl} aria-label={t`Search everywhere`}>
        <Icon name="search" />
      </a>
    {/if}
    <Bell />
    <button
      class="btn-icon"
      aria-haspopup="menu"
      aria-label={t`Account of ${session.user.name}`}
      onclick={openAccountMenu}
    >
      <Avatar name={session.user.name} size="m" />
    </button>
  </header>
  <nav class="side" aria-label={t`Main`}>
    {#if side}{@render side()}{:else}<Places />{/if}
  </nav>
  <div class="sheet">{@render children()}</div>
</div>
