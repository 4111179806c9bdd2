// Sets up CodeMirror with the page's colours and language.

import { defaultKeymap, history, historyKeymap } from '@codemirror/commands';
import {
  defineLanguageFacet,
  HighlightStyle,
  Language,
  syntaxHighlighting,
} from '@codemirror/language';
import { searchKeymap } from '@codemirror/search';
import { EditorState } from '@codemirror/state';
import { EditorView, highlightSpecialChars, keymap, lineNumbers } from '@codemirror/view';
import { tags } from '@lezer/highlight';
import { GFM, parser } from '@lezer/markdown';
import { t } from '../../language/language';

const CONTROL = {
  color: 'inherit',
  background: 'var(--sheet)',
  border: '1px solid var(--line-control)',
  borderRadius: '6px',
  fontSize: 'inherit',
  minHeight: '28px',
};

const THEME = EditorView.theme({
  '&': { height: '100%' },
  '&.cm-focused': { outline: 'none' },
  '.cm-scroller': { font: 'var(--size-3) / 1.6 var(--font-mono)' },
  '.cm-content': { caretColor: 'var(--text)' },
  '.cm-gutters': { color: 'var(--text-faint)', background: 'var(--well)', border: 'none' },
  '.cm-panels': {
    color: 'var(--text)',
    background: 'var(--well)',
    borderColor: 'var(--line-edge)',
  },
  '.cm-button, .cm-textfield': CONTROL,
  '.cm-panel.cm-search [name=close]': { color: 'inherit', width: '24px', height: '24px' },
  // This button would need several cursors.
  '.cm-search [name=select]': { display: 'none' },
  '.cm-searchMatch': { background: 'var(--accent-soft)' },
  '.cm-searchMatch-selected': { outline: '2px solid var(--accent)' },
});

// CodeMirror's own Markdown package would also bring the parsers of HTML, CSS and JavaScript.
const MARKDOWN = [
  new Language(defineLanguageFacet(), parser.configure(GFM)),
  syntaxHighlighting(
    HighlightStyle.define([
      { tag: [tags.heading, tags.strong], fontWeight: 'bold' },
      { tag: tags.emphasis, fontStyle: 'italic' },
      { tag: [tags.link, tags.url], color: 'var(--dusk-text)' },
      { tag: tags.monospace, color: 'var(--good-text)' },
      { tag: tags.processingInstruction, color: 'var(--text-faint)' },
    ]),
  ),
];

const PHRASES = EditorState.phrases.of({
  Find: t`Find in the document`,
  Replace: t`Replace with`,
  next: t`Next match`,
  previous: t`Previous match`,
  'match case': t`Match case`,
  regexp: t`Regular expression`,
  'by word': t`Whole words`,
  replace: t`Replace`,
  'replace all': t`Replace all`,
  close: t`Close`,
  'Go to line': t`Line`,
  go: t`Go to line`,
  'current match': t`Match`,
  'on line': t`Line`,
});

interface Setup {
  text: string;
  label: string;
  isMarkdown: boolean;
  takesFocus: boolean;
  onchange: (text: string) => void;
}

/** Shows an editor in `host`, and returns a function that removes it. */
export function mountEditor(host: HTMLElement, setup: Setup) {
  const { text, label, isMarkdown, onchange } = setup;
  // Only in a shadow root does CodeMirror add its styles in a way that the security policy allows.
  const root = host.attachShadow({ mode: 'open', delegatesFocus: true });
  const extensions = [
    [THEME, PHRASES, isMarkdown ? MARKDOWN : []],
    [lineNumbers(), highlightSpecialChars(), history(), EditorView.lineWrapping],
    keymap.of([...searchKeymap, ...defaultKeymap, ...historyKeymap]),
    EditorView.contentAttributes.of({ 'aria-label': label, tabindex: '0', dir: 'auto' }),
    EditorView.updateListener.of(
      ({ docChanged, state }) => docChanged && onchange(state.doc.toString()),
    ),
  ];
  const view = new EditorView({ doc: text, extensions, root, parent: root });
  // The dialog opens after its contents are mounted.
  if (setup.takesFocus) queueMicrotask(() => view.focus());
  return () => view.destroy();
}
