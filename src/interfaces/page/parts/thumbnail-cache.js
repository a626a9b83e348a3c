// Keeps small thumbnails in the browser's cache storage, because Chrome disables its HTTP cache after a certificate
// warning. Only responses marked `immutable` are kept, which excludes the thumbnails of private folders.

/** How many thumbnails, of about 15 kB each, remain when the cache is opened. The oldest are deleted first. */
const keptMax = 4_000
/** @type {Promise<Cache | undefined> | undefined} */
let opened

async function openCache() {
  const cache = await caches.open('thumbnails')
  const all = await cache.keys()
  await Promise.all(all.slice(0, -keptMax).map((request) => cache.delete(request)))
  return cache
}

/**
 * The caller must revoke the object URL that it gets.
 * @param {string} address
 * @param {AbortSignal} signal
 */
export async function cachedThumbnail(address, signal) {
  opened ??= openCache().catch(() => undefined)
  const cache = await opened
  const known = await cache?.match(address).catch(() => undefined)
  const response = known ?? (await fetch(address, { signal }))
  if (!response.ok) throw new Error(`status ${response.status}`)
  const picture = await response.blob()
  if (!known && response.headers.get('cache-control')?.includes('immutable'))
    await cache?.put(address, new Response(picture)).catch(() => {})
  signal.throwIfAborted()
  return URL.createObjectURL(picture)
}
