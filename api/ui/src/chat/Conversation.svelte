<script lang="ts">
  import { messageOf } from '../core/api';
  import { formatDate, formatTime } from '../core/format';
  import { session } from '../core/session.svelte';
  import { t } from '../language/language';
  import Avatar from '../ui/Avatar.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Problem from '../ui/Problem.svelte';
  import MessageText from './MessageText.svelte';
  import { isTooLong, Room, type Message, type RoomType } from './room.svelte';

  const NEAR_END_PX = 60;
  interface Props {
    type: RoomType;
    id: string;
    prompt: string;
    empty: string;
  }
  let { type, id, prompt, empty }: Props = $props();

  // A reloaded item with the same id must not reopen the room.
  const roomId = $derived(id);
  const room = $derived(new Room(type, roomId));
  let text = $state('');
  let log: HTMLElement;
  let isAtEnd = true;

  $effect(() => room.open());
  $effect(() => {
    if (room.messages.length + room.outbox.length && isAtEnd) log.scrollTop = log.scrollHeight;
  });

  const dateOf = (message?: Message) => message && formatDate(Number(message.Timestamp));

  function send(event: Event) {
    event.preventDefault();
    if (!text.trim() || isTooLong(text)) return;
    room.say(text.trim());
    [text, isAtEnd] = ['', true];
  }
</script>

<!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
<div
  class="scroll chat"
  role="log"
  aria-label={t`Messages`}
  tabindex="0"
  bind:this={log}
  onscroll={() => (isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < NEAR_END_PX)}
>
  {#if room.hasOlder}<button class="btn btn-s" onclick={() => room.loadOlder()}>
      {t`Show older messages`}
    </button>{/if}
  {#each room.messages as message, index (message.Uuid)}
    {const name = $derived(message.Info.AuthorName || message.Author)}
    {#if dateOf(message) !== dateOf(room.messages[index - 1])}<span class="day">
        {dateOf(message)}
      </span>{/if}
    <div class="msg">
      <Avatar {name} size="m" />
      <p class="by"><b>{name}</b><span>{formatTime(Number(message.Timestamp))}</span></p>
      <MessageText text={message.Message} />
      {#if room.canModerate || message.Info.AuthorUuid === session.user.id}<span class="delete">
          <IconButton
            icon="bin"
            small
            label={t`Delete message of ${name}`}
            onclick={() => room.delete(message)}
          />
        </span>{/if}
    </div>
  {:else}
    {#if room.hasOlder === false && !room.outbox.length}<p class="small soft">{empty}</p>{/if}
  {/each}
  {#each room.outbox as outgoing (outgoing.id)}
    <div class="msg soft">
      <Avatar name={session.user.name} size="m" />
      <p class="by">{outgoing.error ? messageOf(outgoing.error) : t`Sending…`}</p>
      <MessageText text={outgoing.text} />
      {#if outgoing.error}<button class="btn btn-s" onclick={() => room.deliver(outgoing)}>
          {t`Send again`}
        </button>{/if}
    </div>
  {/each}
  <Problem error={isTooLong(text) ? t`This message is too long. Split it in two.` : room.error} />
</div>
<form class="say" onsubmit={send}>
  <textarea
    rows="1"
    aria-label={prompt}
    placeholder={prompt}
    bind:value={text}
    onkeydown={(event) =>
      event.key === 'Enter' && !event.shiftKey && !event.isComposing && send(event)}></textarea>
  <IconButton icon="send" label={t`Send`} type="submit" />
</form>

<style>
  .msg {
    position: relative;
  }
  .delete {
    position: absolute;
    inset-block-start: -4px;
    inset-inline-end: 0;
  }
  textarea {
    max-block-size: 30dvh;
    box-shadow: none;
  }
  @media (hover: hover) {
    .msg:not(:hover, :focus-within) .delete {
      opacity: 0;
    }
  }
</style>
