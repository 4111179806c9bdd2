// The text of presentations and OpenDocument files, with its headings, lists and tables.

import { COLUMNS_MAX, ROWS_MAX, type Cell, type Sheet } from './grid';
import { all, attribute, first, relationOf, type MainPart, type Parts } from './parts';

/** The HTML for the elements of both formats. Of any other, only the contents are kept. */
const TAGS = new Map(
  Object.entries({
    p: 'p',
    h: 'h2',
    list: 'ul',
    'list-item': 'li',
    'list-header': 'li',
    table: 'table',
    'table-row': 'tr',
    'table-cell': 'td',
    tbl: 'table',
    tr: 'tr',
    tc: 'td',
    notes: 'aside',
    'note-body': 'aside',
    'note-citation': 'sup',
    annotation: 'aside',
  }),
);
const SPACES = new Map(Object.entries({ s: ' ', tab: '\t', br: '\n', 'line-break': '\n' }));
const UNSEEN =
  /^(tracked-changes|binary-data|covered-table-cell|page-number|date-string|Fallback|pPr|tblPr|extLst|timing)$/;
const TITLE = '[*|class=title] p, sp:has(ph[type=title], ph[type=ctrTitle]) p';

function converted(node: Node): (Node | string)[] {
  if (!(node instanceof Element))
    return node instanceof Text && node.parentElement?.closest('p, h') ? [node.data] : [];
  if (UNSEEN.test(node.localName)) return [];
  if (SPACES.has(node.localName)) return [SPACES.get(node.localName)!];
  const [tag, contents] = [TAGS.get(node.localName), [...node.childNodes].flatMap(converted)];
  if (!tag) return contents;
  const element = document.createElement(node.matches(TITLE) ? 'h2' : tag);
  element.dir = 'auto';
  for (const content of contents) element.append(content);
  if (tag === 'td') Object.assign(element, spansOf(node));
  return element.textContent.trim() || tag === 'td' ? [element] : [];
}

const count = (element: Element, what: string) => Number(attribute(element, `number-${what}`) ?? 1);
const spansOf = (cell: Element) => ({
  colSpan: count(cell, 'columns-spanned'),
  rowSpan: count(cell, 'rows-spanned'),
});

function paper(className: string, ...sources: (Element | undefined)[]) {
  const section = Object.assign(document.createElement('section'), { className });
  for (const content of sources.flatMap((source) => (source ? converted(source) : [])))
    section.append(content);
  return section;
}

export async function drawPptx(parts: Parts, { root, related }: MainPart, into: HTMLElement) {
  for (const slide of all(root, ':scope > sldIdLst > sldId')) {
    const path = related.get(relationOf(slide)) ?? '';
    const own = await parts.relations(path);
    const [diagram, notes] = await Promise.all(
      ['diagramData', 'notesSlide'].map((type) => parts.optional(own.get(type))),
    );
    into.append(paper('paper slide', await parts.required(path), diagram, notes));
  }
  if (parts.has(/comments\//)) parts.omissions.add('comments');
}

/** Draws a text or a presentation, or else returns the sheets. */
export async function drawOpenDocument(parts: Parts, into: HTMLElement): Promise<Sheet[]> {
  const body = first(await parts.required('content.xml'), 'body > *');
  if (body?.localName === 'spreadsheet')
    return all(body, ':scope > table').map((table) => readTable(table, parts));
  if (body?.localName === 'text') {
    const styles = await parts.optional('styles.xml');
    const margins = (name: string) => all(styles, `master-page > :is(${name}, ${name}-first)`);
    into.append(paper('paper', ...margins('header'), body, ...margins('footer')));
  } else into.append(...all(body, 'page').map((page) => paper('paper slide', page)));
  return [];
}

function readTable(table: Element, { omissions }: Parts): Sheet {
  /** Lays out runs of equal rows or cells. Empty runs fill a sheet to its very end. */
  function spread<T>(runs: Element[], what: string, max: number, read: (run: Element) => T) {
    const values: T[] = [];
    let start = 0;
    for (const run of runs) {
      const end = start + count(run, `${what}-repeated`);
      if (run.textContent.trim()) {
        if (end > max) omissions.add('rest');
        values.length = Math.min(end, max);
        values.fill(read(run), start);
      }
      start = end;
    }
    return values;
  }
  const cellOf = (cell: Element): Cell => ({
    text: all(cell, ':scope > p')
      .map((line) => paper('', line).textContent)
      .join('\n'),
    isNumber: attribute(cell, 'value-type') !== 'string',
    ...spansOf(cell),
  });
  if (first(table, 'annotation')) omissions.add('comments');
  const rows = spread(all(table, 'table-row'), 'rows', ROWS_MAX, (row) =>
    spread([...row.children], 'columns', COLUMNS_MAX, cellOf),
  );
  return { name: attribute(table, 'name') ?? '', rows };
}
