// Keeps small thumbnails in the browser's cache storage, because Chrome disables its HTTP cache after a certificate
// warning. Only responses marked `immutable` are kept, which excludes the thumbnails of private folders.

/** Opening the cache deletes the oldest thumbnails until at most this many remain. Each is about 15 kB. */
const keptMax = 4_000
/** @type {Promise<Cache | undefined> | undefined} */
let openingCache

async function openCache() {
  const cache = await caches.open('thumbnails')
  const all = await cache.keys()
  await Promise.all(all.slice(0, -keptMax).map((request) => cache.delete(request)))
  return cache
}

/**
 * Loads a thumbnail from the cache or the peer, and returns an object URL for it, which the caller must revoke.
 * @param {string} address
 * @param {AbortSignal} signal
 */
export async function cachedThumbnail(address, signal) {
  // Browsers may deny the cache, as in a private window.
  openingCache ??= openCache().catch(() => undefined)
  const cache = await openingCache

  // The peer supplies what the cache cannot.
  const cachedResponse = await cache?.match(address).catch(() => undefined)
  const response = cachedResponse ?? (await fetch(address, { signal }))
  if (!response.ok) throw new Error(`status ${response.status}`)
  const picture = await response.blob()

  const isImmutable = response.headers.get('cache-control')?.includes('immutable')
  if (!cachedResponse && isImmutable) {
    // If the cache is full, the thumbnail is fetched again next time.
    await cache?.put(address, new Response(picture)).catch(() => {})
  }

  signal.throwIfAborted()
  return URL.createObjectURL(picture)
}
