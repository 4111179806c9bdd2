interface TrustedTypes {
  createPolicy<Rules>(name: string, rules: Rules): Rules;
}

const rules = {
  createScriptURL(url: string) {
    if (/^\/(_\/a\/[\w.-]+|service-worker\.js)$/.test(url)) return url;
    throw new Error(`${url} is not a script of this page`);
  },
};
const { trustedTypes } = window as { trustedTypes?: TrustedTypes };
const policy = trustedTypes?.createPolicy('skep-worker', rules) ?? rules;

/** Marks one of the page's own scripts as trusted. Users' files have the same origin. */
export const workerUrl = (url: string) => policy.createScriptURL(url);
