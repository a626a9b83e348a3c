// The decoder process with real pictures, and with a stand-in that crashes and hangs.
import assert from 'node:assert/strict'
import { execFile } from 'node:child_process'
import { copyFile, mkdtempDisposable, readFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { test } from 'node:test'
import { setImmediate } from 'node:timers/promises'
import { promisify } from 'node:util'
import sharp from 'sharp'
import { platform } from '../../../src/base/platform.ts'
import { thumbnailCheck } from '../../../src/peer/thumbnails/check.ts'
import { Decoder } from '../../../src/peer/thumbnails/decoder.ts'
import { formatOf } from '../../../src/peer/thumbnails/formats.ts'
import { thumbnailLimits as limits } from '../../../src/peer/thumbnails/limits.ts'
import { thumbnailShapes } from '../../../src/peer/thumbnails/sizes.ts'
import { VirtualClock } from '../../twins/clock.ts'
import { halves, heic, photo, pngOfSize, svg } from './pictures.ts'

const clock = new VirtualClock()

test('a thumbnail is upright, and has no metadata', async () => {
  await using decoder = new Decoder({ clock })
  const exif = { IFD0: { Artist: 'somebody' }, IFD3: { GPSLatitudeRef: 'N', GPSLatitude: '51/1 30/1 3230/100' } }
  const picture = await halves().withExif(exif).withMetadata({ orientation: 6 }).jpeg().toBuffer()
  assert.ok(picture.includes('somebody'))
  for (const [size, expected] of Object.entries({ small: [320, 320], large: [400, 600] })) {
    const thumbnail = await decoder.decode(picture, size as 'small')
    const { width, height, format, exif, xmp, icc, orientation } = await sharp(thumbnail).metadata()
    assert.deepEqual([format, width, height], ['webp', ...expected])
    assert.deepEqual([exif, xmp, icc, orientation], [undefined, undefined, undefined, undefined])
    // A quarter turn clockwise brings the left half to the top.
    const pixels = await sharp(thumbnail).raw().toBuffer()
    assert.ok(pixels[(width - 1) * 3]! > 200 && pixels.at(-width * 3 + 2)! > 200)
  }
})

test('every listed format is recognized and decoded', async () => {
  await using decoder = new Decoder({ clock })
  const small = await halves().png().toBuffer()
  const source = () => sharp(small).resize(60, 40)
  const pictures = [
    ['JPEG', source().toColourspace('cmyk').jpeg()],
    ['JPEG', source().toColourspace('b-w').jpeg({ progressive: true })],
    ['PNG', source().ensureAlpha(0.5).toColourspace('rgb16').png()],
    ['PNG', source().ensureAlpha(0.5).toColourspace('b-w').png()],
    ['GIF', source().gif()],
    ['WebP', source().webp()],
    ['TIFF', source().tiff()],
    ['AVIF', source().avif({ effort: 0 })],
  ] as const
  for (const [format, made] of pictures) {
    const picture = await made.toBuffer()
    assert.equal(formatOf(picture), format)
    assert.equal((await sharp(await decoder.decode(picture, 'large')).metadata()).width, 60)
  }
  assert.deepEqual([heic, svg, Buffer.alloc(0)].map(formatOf), ['HEIC', undefined, undefined])
  assert.match(thumbnailCheck(await decoder.support()).message, /made of JPEG, .*; HEIC pictures are shown as icons/)
})

test('a bad picture fails with its reason, and does not affect other pictures', async () => {
  await using decoder = new Decoder({ clock })
  const good = await photo(1)
  const bad = [
    ['damaged', good.subarray(0, good.length / 2)],
    ['damaged', Buffer.concat([good.subarray(0, 4), Buffer.alloc(999, 7)])],
    // sharp could render it, but that decoder is blocked.
    ['damaged', svg],
    ['pixels', pngOfSize(50_000)],
    // Within the pixel limit, but 784 MB at once.
    ...(platform.hasLinuxCalls ? [['memory', pngOfSize(14_000, { isInterlaced: true })] as const] : []),
  ] as const
  for (const [reason, picture] of bad)
    await assert.rejects(decoder.decode(picture, 'small'), { code: 'NO_THUMBNAIL', reason })
  const { byteLength } = await decoder.decode(good, 'small')
  assert.ok(byteLength > 10_000 && byteLength <= thumbnailShapes.small.bytes, `${byteLength} bytes`)
  if (platform.hasLinuxCalls)
    assert.match(await readFile(`/proc/${decoder.pid}/limits`, 'utf8'), /Max data size +536870912 +536870912/)
})

test('the process ends itself when it uses too much memory', async () => {
  const script = join(import.meta.dirname, 'without-kernel-limit.js')
  await using decoder = new Decoder({ clock }, { script })
  await assert.rejects(decoder.decode(await photo(2), 'large'), { reason: 'crashed' })
})

test('the process is replaced after a crash or a hang, and ends when idle', async () => {
  await using decoder = new Decoder({ clock }, { script: join(import.meta.dirname, 'stand-in-process.js') })
  const decode = async (order: string) => String(Buffer.from(await decoder.decode(Buffer.from(order), 'small')))
  assert.equal(decoder.pid, undefined)
  const [crashed, next] = [decode('crash'), decode('next')]
  await assert.rejects(crashed, { reason: 'crashed' })
  assert.equal(await next, 'next')

  const { pid } = decoder
  const [hung, last] = [assert.rejects(decode('hang'), { reason: 'slow' }), decode('last')]
  await setImmediate()
  await clock.advance(limits.decodeMs)
  await hung
  assert.equal(await last, 'last')
  assert.throws(() => process.kill(pid!, 0), { code: 'ESRCH' })

  await clock.advance(limits.idleMs)
  assert.equal(decoder.pid, undefined)
  assert.equal(await decode('again'), 'again')
})

test('doctor says why there are no thumbnails', async () => {
  await using directory = await mkdtempDisposable(join(tmpdir(), 'potluck-thumbnails-'))
  const script = join(directory.path, 'decoder-process.mjs')
  const why = async () => {
    await using decoder = new Decoder({ clock }, { script })
    await assert.rejects(decoder.decode(svg, 'small'), { reason: 'unavailable' })
    return thumbnailCheck(await decoder.support()).message
  }
  assert.match(await why(), /icons, because the single executable/)
  await copyFile(join(import.meta.dirname, '../../../src/peer/thumbnails/decoder-process.js'), script)
  assert.match(await why(), /icons, because the optional package sharp does not load/)
})

test('a program waits for its thumbnail, and not for an idle process', async () => {
  const urlOf = (path: string) => JSON.stringify(import.meta.resolve(`../../../src/${path}.ts`))
  const program = `import { Decoder } from ${urlOf('peer/thumbnails/decoder')}
    import { systemClock } from ${urlOf('base/clock')}
    const script = ${JSON.stringify(join(import.meta.dirname, 'stand-in-process.js'))}
    const never = { ...systemClock, timer: () => () => {} }
    console.log((await new Decoder({ clock: never }, { script }).decode(Buffer.alloc(5e6), 'small')).length)`
  const { stdout } = await promisify(execFile)(process.execPath, ['--input-type=module', '-e', program])
  assert.equal(stdout.trim(), '5000000')
})
