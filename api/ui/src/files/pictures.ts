// The files of which the server draws pictures.

export const PREVIEW_PIXELS = 2048;

/** Returns true for a picture that browsers cannot show. */
export const needsRendering = (name: string) => /\.(tiff?|hei[cf])$/i.test(name);

export const hasThumbnail = (name: string) =>
  needsRendering(name) ||
  /\.(jpe?g|png|gif|webp|avif|pdf|mp4|m4v|mov|3gp|webm|mkv|ogv|avi)$/i.test(name);
