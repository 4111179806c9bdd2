<script lang="ts">
  import { messageOf } from '../core/api';
  import { formatDate, formatList, formatTime } from '../core/format';
  import { confirm } from '../core/overlays.svelte';
  import type { Schema } from '../core/schema';
  import { session } from '../core/session.svelte';
  import type { Change } from '../files/time/history.svelte';
  import { t } from '../language/language';
  import { translatedName } from '../people/names.svelte';
  import Avatar from '../ui/Avatar.svelte';
  import IconButton from '../ui/IconButton.svelte';
  import Problem from '../ui/Problem.svelte';
  import { chooseFiles } from '../upload/choose';
  import Attachment from './Attachment.svelte';
  import { attachedTo } from './attachments';
  import ChangeLines from './ChangeLines.svelte';
  import MemberLines from './MemberLines.svelte';
  import Mentions from './Mentions.svelte';
  import MessageText from './MessageText.svelte';
  import { isTooLong, Room, type Message, type RoomType } from './room.svelte';
  import { markRead } from './unread.svelte';
  import { drafts, openKeeping } from './unsent';

  const NEAR_END_PX = 60;
  const ONLINE_POLL_MS = 10_000;

  interface Props {
    type: RoomType;
    id: string;
    prompt: string;
    empty: string;
    changes?: Change[];
    members?: Schema<'restCellAcl'>[];
    onattach?: (files: FileList) => void;
  }
  let { type, id, prompt, empty, changes = [], members = [], onattach }: Props = $props();

  // A reloaded item with the same id must not reopen the room.
  const roomId = $derived(id);
  const room = $derived(new Room(type, roomId));
  const attached = $derived(
    new Set(
      room.messages.map(({ Message }) => attachedTo(Message)).map((it) => it?.id ?? it?.path),
    ),
  );
  let text = $derived(drafts.get(roomId) ?? '');
  let log: HTMLElement;
  let field = $state<HTMLTextAreaElement>();
  let isAtEnd = true;
  let visibilityState = $state<DocumentVisibilityState>();
  const isCellInView = $derived(type === 'WORKSPACE' && visibilityState === 'visible');

  $effect(() => openKeeping(room, roomId));
  $effect(() => {
    if (room.messages.length + room.outbox.length + changes.length + members.length && isAtEnd)
      log.scrollTop = log.scrollHeight;
  });

  $effect(() => {
    const last = room.messages.at(-1);
    if (!isCellInView || !last) return;
    markRead(id, Number(last.Position));
    // Every browser takes the person's own message as a mark.
    if (last.Info.AuthorUuid !== session.user.id) room.markRead(Number(last.Position));
  });
  $effect(() => {
    if (!isCellInView || !room.isJoined) return;
    room.askWhoIsOnline();
    const timer = setInterval(() => room.askWhoIsOnline(), ONLINE_POLL_MS);
    return () => clearInterval(timer);
  });

  /** Returns true for a time between a message and the next. A message's position is its stamp. */
  const isAfter = (index: number, stamp: number) =>
    stamp > Number(room.messages[index]?.Position ?? 0) &&
    stamp <= Number(room.messages[index + 1]?.Position ?? Infinity);

  const isAttached = ({ To, Uuid }: Change) => To && (attached.has(To) || attached.has(Uuid));

  function ondragover(event: DragEvent) {
    if (onattach && event.dataTransfer?.types.includes('Files')) event.preventDefault();
  }

  function takeFiles(event: DragEvent | ClipboardEvent) {
    const data = 'dataTransfer' in event ? event.dataTransfer : event.clipboardData;
    // Office programs add a picture to copied text.
    if (!onattach || !data?.files.length || (event.type === 'paste' && data.getData('text')))
      return;
    event.preventDefault();
    onattach(data.files);
  }

  const dateOf = (message?: Message) => message && formatDate(Number(message.Timestamp));
  const dayOf = (message: Message) =>
    dateOf(message) === formatDate(Date.now() / 1000) ? t`Today` : dateOf(message);

  const write = (typed: string) => drafts.set(roomId, (text = typed));

  function send(event: Event) {
    event.preventDefault();
    if (!text.trim() || isTooLong(text)) return;
    room.say(text.trim());
    write('');
    isAtEnd = true;
  }

  async function remove(message: Message) {
    const question = { title: t`Delete this message?`, text: t`It disappears for everybody.` };
    if (await confirm({ ...question, action: t`Delete`, danger: true })) room.delete(message);
  }
</script>

<svelte:document bind:visibilityState />

{#snippet eventsAfter(index: number)}
  <MemberLines members={members.filter(({ GrantedAt }) => isAfter(index, GrantedAt))} />
  <ChangeLines
    changes={changes.filter((change) => isAfter(index, change.Stamp) && !isAttached(change))}
  />
{/snippet}

{#if type === 'WORKSPACE'}
  {const names = $derived(room.isJoined ? formatList(room.online) : '')}
  <p class="online small soft clip">{names && t`Online: ${names}`}</p>
{/if}
<!-- svelte-ignore a11y_no_noninteractive_tabindex (the keyboard must be able to scroll it) -->
<div
  class="scroll chat"
  role="log"
  aria-label={t`Messages`}
  tabindex="0"
  bind:this={log}
  {ondragover}
  ondrop={takeFiles}
  onscroll={() => (isAtEnd = log.scrollHeight - log.scrollTop - log.clientHeight < NEAR_END_PX)}
>
  {#if room.hasOlder}<button class="btn btn-s" onclick={() => room.loadOlder()}>
      {t`Show older messages`}
    </button>{:else if room.hasOlder === false}{@render eventsAfter(-1)}{/if}
  {#each room.messages as message, index (message.Uuid)}
    {const name = $derived(translatedName(message.Info.AuthorName || message.Author))}
    {const file = $derived(attachedTo(message.Message))}
    {#if dateOf(message) !== dateOf(room.messages[index - 1])}<span class="day">
        {dayOf(message)}
      </span>{/if}
    <div class="msg">
      <Avatar {name} size="m" />
      <p class="by"><b>{name}</b><span>{formatTime(Number(message.Timestamp))}</span></p>
      {#if file}<Attachment {...file} />{:else}<MessageText
          pieces={message.Pieces ?? [message.Message]}
        />{/if}
      {#if room.canModerate || message.Info.AuthorUuid === session.user.id}<span class="delete">
          <IconButton
            icon="bin"
            small
            label={t`Delete message of ${name}`}
            onclick={() => remove(message)}
          />
        </span>{/if}
    </div>
    {@render eventsAfter(index)}
  {:else}
    {#if room.hasOlder === false && !room.outbox.length}<p class="small soft">{empty}</p>{/if}
  {/each}
  {#each room.outbox as outgoing (outgoing.id)}
    <div class="msg soft">
      <Avatar name={session.user.name} size="m" />
      <p class="by">{outgoing.error ? messageOf(outgoing.error) : t`Sending…`}</p>
      <MessageText pieces={[outgoing.text]} />
      {#if outgoing.error}<button class="btn btn-s" onclick={() => room.deliver(outgoing)}>
          {t`Send again`}
        </button>{/if}
    </div>
  {/each}
  <Problem error={isTooLong(text) ? t`This message is too long. Split it in two.` : room.error} />
</div>
<form class="say" onsubmit={send} {ondragover} ondrop={takeFiles} onpaste={takeFiles}>
  {#if field}<Mentions {field} members={type === 'WORKSPACE' ? members : undefined} />{/if}
  <textarea
    rows="1"
    aria-autocomplete="list"
    bind:this={field}
    aria-label={prompt}
    placeholder={prompt}
    bind:value={() => text, write}
    onkeydown={(event) => event.key === 'Enter' && !event.shiftKey && send(event)}></textarea>
  {#if onattach}<IconButton
      icon="plus"
      label={t`Attach files`}
      onclick={() => chooseFiles(onattach)}
    />{/if}
  <IconButton icon="send" label={t`Send`} type="submit" />
</form>

<style>
  .online {
    flex: none;
    block-size: 1lh;
    margin: -10px 18px var(--s1);
    pointer-events: none;
  }
  .say,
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
