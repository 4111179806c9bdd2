// One room of `/ws/chat`.
//
// Invariant: a message stays in the outbox until the server shows it, and is always sent with the
// same client id. It therefore appears exactly once, whichever node fails.

import { randomId } from '../core/api';
import { openSocket } from '../core/live.svelte';

export type RoomType = 'WORKSPACE' | 'NODE';

export interface Message {
  Uuid: string;
  Message: string;
  /** The text in pieces of which every second one is a mention, if it has any. */
  Pieces?: string[];
  Author: string;
  Timestamp: string;
  Position: string;
  Info: { ClientId?: string; AuthorName?: string; AuthorUuid?: string };
}

interface Outgoing {
  id: string;
  text: string;
  error?: string;
}

/** The server accepts frames of 2,048 bytes, which also contain the ids. */
const TEXT_BYTES_MAX = 1800;
const REJOIN_MS = 5000;

export const isTooLong = (text: string) => new Blob([JSON.stringify(text)]).size > TEXT_BYTES_MAX;

export class Room {
  messages = $state.raw<Message[]>([]);
  outbox = $state<Outgoing[]>([]);
  /** True if there are older messages, and `undefined` until the first page has arrived. */
  hasOlder = $state<boolean>();
  canModerate = $state(false);
  isJoined = $state(false);
  /** The names of the other members who are online. */
  online = $state.raw<string[]>([]);
  error = $state<string>();

  #room: { Type: RoomType; RoomTypeObject: string };
  #position?: string;
  #readUntil = 0;
  #socket?: ReturnType<typeof openSocket>;

  constructor(type: RoomType, id: string) {
    this.#room = { Type: type, RoomTypeObject: id };
  }

  /** Connects, and returns the function that disconnects. */
  open() {
    this.#socket = openSocket('/ws/chat', {
      onOpen: () => this.join(),
      onMessage: (frame) => this.#receive(frame),
      onClose: () => (this.isJoined = false),
    });
    // Joining fails while the room's Raft group elects a leader.
    const timer = setInterval(() => this.error && this.join(), REJOIN_MS);
    return () => {
      clearInterval(timer);
      this.#socket?.close();
    };
  }

  join() {
    this.#send('JOIN', { Room: this.#room, Position: this.#position });
  }

  askWhoIsOnline() {
    this.#send('ONLINE', { Room: this.#room });
  }

  /** Tells the server how far the person has read. Joining again repeats it if it was lost. */
  markRead(position: number) {
    if (position <= this.#readUntil) return;
    this.#readUntil = position;
    this.#send('READ', { Room: this.#room, Position: String(position) });
  }

  loadOlder() {
    this.#send('HISTORY', { Room: this.#room, Before: this.messages[0]?.Position });
  }

  say(text: string) {
    this.outbox.push({ id: randomId(), text });
    this.deliver(this.outbox.at(-1)!);
  }

  deliver(outgoing: Outgoing) {
    outgoing.error = undefined;
    if (this.isJoined)
      this.#send('POST', {
        Message: {
          RoomUuid: this.#room.RoomTypeObject,
          Message: outgoing.text,
          Info: { ClientId: outgoing.id },
        },
      });
  }

  delete({ Uuid }: Message) {
    this.#send('DELETE_MSG', { Message: { RoomUuid: this.#room.RoomTypeObject, Uuid } });
  }

  #send(type: string, fields: object) {
    this.#socket?.send({ '@type': type, ...fields });
  }

  #receive(frame: any) {
    const position = frame.Position ?? frame.Message?.Position;
    if (position && BigInt(position) > BigInt(this.#position ?? -1)) this.#position = position;
    switch (frame['@type']) {
      case 'ROOM_UPDATE':
        [this.isJoined, this.canModerate, this.error] = [true, frame.Room.CanModerate, undefined];
        if (this.hasOlder === undefined) this.loadOlder();
        this.outbox.forEach((outgoing) => this.deliver(outgoing));
        this.#reconcileMark(Number(frame.ReadUntil));
        break;
      case 'ONLINE':
        this.online = frame.Names;
        break;
      case 'HISTORY':
        this.hasOlder = Boolean(frame.More);
        break;
      case 'DELETE_MSG':
        this.messages = this.messages.filter(({ Uuid }) => Uuid !== frame.Message.Uuid);
        break;
      case 'error':
        (this.outbox.find(({ id }) => id === frame.ClientId) ?? this).error = frame.error;
        break;
      case undefined:
        this.#add(frame);
    }
  }

  #reconcileMark(stored: number) {
    const own = this.#readUntil;
    this.#readUntil = stored;
    this.markRead(own);
  }

  #add(message: Message) {
    this.outbox = this.outbox.filter(({ id }) => id !== message.Info.ClientId);
    const others = this.messages.filter(({ Uuid }) => Uuid !== message.Uuid);
    this.messages = [...others, message].sort((a, b) =>
      Number(BigInt(a.Position) - BigInt(b.Position)),
    );
  }
}
