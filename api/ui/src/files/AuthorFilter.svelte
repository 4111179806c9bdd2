<!-- Chooses the person who last saved the files. It offers those who have results first. -->
<script lang="ts">
  import { openDialog, openMenu } from '../core/overlays.svelte';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Icon from '../ui/Icon.svelte';
  import AuthorDialog from './dialogs/AuthorDialog.svelte';
  import type { Counts } from './search-filters';

  interface Props {
    login: string;
    authors?: Counts['Authors'];
    formatCount: (count: number) => string;
    onchoose: (login: string) => void;
  }
  let { login, authors = [], formatCount, onchoose }: Props = $props();

  const name = $derived(authors.find(({ Value }) => Value === login)?.Label ?? login);
  const entry = (label: string, login: string) => ({
    label,
    icon: login ? 'person' : 'close',
    run: () => onchoose(login),
  });

  function onclick(event: MouseEvent) {
    const counted = login ? [] : authors;
    const hasMe = counted.some(({ Value }) => Value === session.user.login);
    openMenu(event, t`Person`, [
      counted.map(({ Value, Label, Count }) => entry(`${Label} (${formatCount(Count)})`, Value)),
      [
        ...(hasMe ? [] : [entry(session.user.name, session.user.login)]),
        {
          label: t`Somebody else…`,
          icon: 'contacts',
          run: () => openDialog(AuthorDialog, { onchoose }),
        },
        ...(login ? [entry(t`Remove filter`, '')] : []),
      ],
    ]);
  }
</script>

<button class={['chip', login && 'chip-on']} aria-haspopup="menu" {onclick}>
  <span class="clip">{login ? t`Saved by ${name}` : t`Person`}</span><Icon small name="down" />
</button>

<style>
  .chip {
    max-inline-size: 240px;
    min-block-size: 28px;
    cursor: pointer;
  }
</style>
