import type { Item } from './item';

/** A desktop-style selection. It holds ids, so it survives sorting and live updates. */
export class Selection {
  #rows: () => Item[] = () => [];
  #ids = $state.raw(new Set<string>());
  #activeId = $state('');
  #anchorId = '';

  /** The selected items that are in the list now. Commands never touch hidden ones. */
  readonly items = $derived(this.#ids.size ? this.#rows().filter((item) => this.has(item)) : []);
  /** The index of the row with the keyboard focus, or -1. */
  readonly active = $derived(this.#indexOf(this.#activeId));

  constructor(rows: () => Item[]) {
    this.#rows = rows;
  }

  has(item: Item) {
    return this.#ids.has(item.id);
  }

  set(items: Item[]) {
    this.#ids = new Set(items.map(({ id }) => id));
  }

  focus(item: Item) {
    this.#anchorId = this.#activeId = item.id;
  }

  only(item: Item) {
    this.focus(item);
    this.set([item]);
  }

  toggle(item: Item) {
    this.focus(item);
    this.set(
      this.has(item) ? this.items.filter(({ id }) => id !== item.id) : [...this.items, item],
    );
  }

  extendTo(item: Item) {
    const ends = [Math.max(this.#indexOf(this.#anchorId), 0), this.#indexOf(item.id)];
    this.#activeId = item.id;
    this.set(this.#rows().slice(Math.min(...ends), Math.max(...ends) + 1));
  }

  #indexOf(id: string) {
    return id ? this.#rows().findIndex((item) => item.id === id) : -1;
  }
}
