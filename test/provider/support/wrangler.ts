/** The variables with which tests run wrangler. It asks no server, and does no work that only a person would look at. */
export const WRANGLER_ENV = {
  CLOUDFLARE_CF_FETCH_ENABLED: 'false',
  WRANGLER_SEND_METRICS: 'false',
  // The banner looks for a newer release.
  WRANGLER_HIDE_BANNER: 'true',
  // These record a trace of every request and query for a web page, which doubles the processor time of workerd.
  X_LOCAL_EXPLORER: 'false',
  X_LOCAL_OBSERVABILITY: 'false',
};
