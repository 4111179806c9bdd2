// The cell formats of a workbook. Source: ECMA-376, part 1, section 18.8.

import type { Look } from './grid';
import { all, attribute, first, isSet } from './parts';
import { datePattern } from './xlsx-region';

export interface CellFormat {
  pattern: string;
  look: Look;
}

const THEME_ORDER =
  'lt1 dk1 lt2 dk2 accent1 accent2 accent3 accent4 accent5 accent6 hlink folHlink';
/** The start of the palette that older programs refer to. It has these colours twice. */
const PALETTE = ['000000', 'ffffff', 'ff0000', '00ff00', '0000ff', 'ffff00', 'ff00ff', '00ffff'];

/** Returns the number formats that a workbook uses without defining them. */
function builtInPatterns(locale: string) {
  const date = datePattern(locale);
  const [whole, cents] = ['#,##0;(#,##0)', '#,##0.00;(#,##0.00)'];
  const runs = {
    1: ['0', '0.00', '#,##0', '#,##0.00', whole, whole, cents, cents],
    9: ['0%', '0.00%', '0.00E+00', '# ?/?', '# ??/??', date, 'd-mmm-yy', 'd-mmm', 'mmm-yy'],
    18: ['h:mm AM/PM', 'h:mm:ss AM/PM', 'h:mm', 'h:mm:ss', `${date} h:mm`],
    27: [date, date, date, date, date, 'h:mm', 'h:mm:ss', date, date, date],
    37: [whole, whole, cents, cents, whole, whole, cents, cents],
    45: ['mm:ss', '[h]:mm:ss', 'mm:ss.0', '##0.0E+0', '@', ...Array<string>(9).fill(date)],
  };
  return new Map(
    Object.entries(runs).flatMap(([id, run]) =>
      run.map((one, index) => [Number(id) + index, one] as const),
    ),
  );
}

export function cellFormats(
  styles: Element | undefined,
  theme: Element | undefined,
  locale: string,
): CellFormat[] {
  const patterns = builtInPatterns(locale);
  for (const own of all(styles, 'numFmts > numFmt'))
    patterns.set(Number(attribute(own, 'numFmtId')), attribute(own, 'formatCode') ?? '');
  const [fonts, fills, borders] = ['fonts', 'fills', 'borders'].map((list) =>
    all(styles, `${list} > *`),
  );
  const colourOf = colours(styles, theme);
  return all(styles, 'cellXfs > xf').map((format) => {
    const id = (name: string) => Number(attribute(format, name) ?? 0);
    const [font, alignment] = [fonts[id('fontId')], first(format, 'alignment')];
    const fill = first(fills[id('fillId')], '[patternType=solid] > fgColor, stop > color');
    const ink = colourOf(first(font, 'color'));
    const look: Look = {
      ...fontLook(font),
      backgroundColor: colourOf(fill),
      // A light text must not vanish because its background is unknown, or that of a table style.
      color: !colourOf(fill) && (fill || /^#([ef].){3}$/i.test(ink)) ? '' : ink,
      textAlign: attribute(alignment, 'horizontal') ?? '',
      verticalAlign: attribute(alignment, 'vertical')?.replace('center', 'middle') ?? '',
      whiteSpace: isSet(alignment, 'wrapText') ? 'pre-wrap' : '',
    };
    for (const side of ['Top', 'Right', 'Bottom', 'Left'] as const) {
      const line = first(borders[id('borderId')], `${side.toLowerCase()}[style]:not([style=none])`);
      const width = /medium|thick|double/.test(attribute(line, 'style') ?? '') ? 2 : 1;
      // Where borders meet, a double one wins over the grid. This thin, it looks solid.
      if (line)
        look[`border${side}`] = `${width}px double ${colourOf(first(line, 'color')) || 'black'}`;
    }
    return { pattern: patterns.get(id('numFmtId')) || 'General', look };
  });
}

function fontLook(font?: Element): Look {
  const value = (name: string) => attribute(first(font, name), 'val');
  const when = (name: string, css: string) =>
    first(font, name) && !/^(0|false|none)$/.test(value(name) ?? '') ? css : '';
  return {
    fontFamily: `"${value('name') ?? 'Calibri'}", Arial, sans-serif`,
    fontSize: `${value('sz') ?? 11}pt`,
    fontWeight: when('b', 'bold'),
    fontStyle: when('i', 'italic'),
    textDecoration: `${when('u', 'underline')} ${when('strike', 'line-through')}`,
  };
}

function colours(styles?: Element, theme?: Element) {
  const themed = THEME_ORDER.split(' ')
    .map((name) => first(theme, `clrScheme > ${name} > *`))
    .map((colour) => attribute(colour, 'lastClr') ?? attribute(colour, 'val'));
  const own = all(styles, 'indexedColors > *').map((colour) => attribute(colour, 'rgb'));
  const indexed = own.length ? own : [...PALETTE, ...PALETTE];
  return (colour?: Element) => {
    const number = (name: string) => Number(attribute(colour, name));
    const hex = attribute(colour, 'rgb') ?? themed[number('theme')] ?? indexed[number('indexed')];
    if (!hex) return '';
    const [plain, tint] = [`#${hex.slice(-6)}`, number('tint')];
    return tint
      ? `color-mix(in srgb, ${plain}, ${tint > 0 ? 'white' : 'black'} ${Math.abs(tint) * 100}%)`
      : plain;
  };
}
