// The character maps, fonts and image decoders that pdf.js asks for when a document needs them.

// The excluded maps are not among PDF's predefined ones, so a document that uses one embeds it. The
// system has the other standard fonts.
const FILES = import.meta.glob<string>(
  [
    '/node_modules/pdfjs-dist/cmaps/*.bcmap',
    '!**/*-UTF{8,32}-*',
    '!**/{78,ETHK,GBT,HKdl,HKgccs,HKm,KSC-Johab,NWP}*.bcmap',
    '/node_modules/pdfjs-dist/standard_fonts/Foxit{Symbol,Dingbats}.pfb',
    '/node_modules/pdfjs-dist/wasm/{openjpeg,jbig2}.wasm',
  ],
  { query: '?url&no-inline', import: 'default', eager: true, exhaustive: true },
);

async function load(name: string) {
  const url = Object.entries(FILES).find(([path]) => path.endsWith(`/${name}`))?.[1];
  const response = url ? await fetch(url) : undefined;
  if (!response?.ok) throw new Error(`${name} is not available`);
  return new Uint8Array(await response.arrayBuffer());
}

class Files {
  fetch = ({ filename }: { filename: string }) => load(filename);
}

class CharacterMaps {
  fetch = async ({ name }: { name: string }) => ({
    cMapData: await load(`${name}.bcmap`),
    isCompressed: true,
  });
}

export const RESOURCES = {
  CMapReaderFactory: CharacterMaps,
  StandardFontDataFactory: Files,
  WasmFactory: Files,
};
