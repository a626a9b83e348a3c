// The child process that decodes pictures with sharp, one for each message. It is plain JavaScript because it runs with
// `--jitless`, where Node.js cannot strip types.

/** @typedef {(typeof import('./sizes.ts').thumbnailShapes)[import('./sizes.ts').ThumbnailSize]} Shape */
/** @typedef {{ picture: Uint8Array, shape: Shape, pixelsMax: number }} Job */
/** @typedef {{ formats: string[] } | { loadError: string }} Greeting */
/** @typedef {{ thumbnail: Uint8Array } | { failure: 'pixels' | 'memory' | 'damaged' }} Outcome */

const loaders = ['Jpeg', 'Png', 'Nsgif', 'Webp', 'Tiff', 'Heif'].map((name) => `VipsForeignLoad${name}Buffer`)
const suffixes = { JPEG: '.jpg', PNG: '.png', GIF: '.gif', WebP: '.webp', TIFF: '.tif', AVIF: '.avif', HEIC: '.heic' }
const memoryBytesMax = Number(process.argv[2])
const memoryCheckMs = 25

/** @param {Greeting | Outcome} message */
const send = (message) => process.send?.(message)

// Exit by SIGKILL, because `process.exit` would wait for a decoder that hangs.
const die = () => process.kill(process.pid, 'SIGKILL')
process.on('disconnect', die)

try {
  const { default: sharp } = await import('sharp')
  sharp.block({ operation: ['VipsForeignLoad'] })
  sharp.unblock({ operation: loaders })
  sharp.cache(false)
  sharp.concurrency(1)

  process.on('message', async (job) => send(await outcomeOf(sharp, /** @type {Job} */ (job))))
  const readable = Object.values(sharp.format).flatMap(({ input }) => (input.buffer && input.fileSuffix) || [])
  const supported = Object.entries(suffixes).filter(([, suffix]) => readable.includes(suffix))
  send({ formats: supported.map(([format]) => format) })
} catch (error) {
  send({ loadError: /** @type {Error} */ (error).message.split('\n')[0] ?? '' })
}

/**
 * @param {typeof import('sharp').default} sharp
 * @param {Job} job
 * @returns {Promise<Outcome>}
 */
async function outcomeOf(sharp, { picture, shape, pixelsMax }) {
  // Poll the memory use. This is the only limit on systems where decoder.ts cannot set one with `ulimit`.
  const watch = setInterval(() => {
    if (process.memoryUsage.rss() > memoryBytesMax) die()
  }, memoryCheckMs)

  try {
    const { width, height } = await sharp(picture, { limitInputPixels: false }).metadata()
    if (width * height > pixelsMax) return { failure: 'pixels' }

    // Decode to raw pixels, which drops all metadata. Tolerate warnings, which photos from many phones cause.
    const { data, info } = await sharp(picture, { limitInputPixels: pixelsMax, autoOrient: true, failOn: 'error' })
      .resize(shape.pixels, shape.pixels, { fit: shape.fit, withoutEnlargement: true })
      .raw({ depth: 'uchar' })
      .toBuffer({ resolveWithObject: true })

    const raw = { width: info.width, height: info.height, channels: info.channels }
    let thumbnail = data
    for (const quality of shape.qualities) {
      thumbnail = await sharp(data, { raw }).webp({ quality, alphaQuality: quality, effort: 2 }).toBuffer()
      if (thumbnail.byteLength <= shape.bytes) break
    }

    return { thumbnail }
  } catch (error) {
    // Match the message, because libvips errors have no codes.
    return { failure: /memory|alloc/i.test(String(error)) ? 'memory' : 'damaged' }
  } finally {
    clearInterval(watch)
  }
}
