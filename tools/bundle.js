// Joins the program and the packages that it uses into `dist/bundle` (see bundle-parts.js): reading over a thousand modules takes most of
// the time of a start. `npm install` and `npm pack` run this; without it the program runs from its source. Plain JavaScript, for
// whatever Node.js runs npm.
import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { stateOfSources } from '../src/cli/sources.js'
import { common, root } from './bundle-options.js'
import { bundleParts } from './bundle-parts.js'
import { buildFuse } from './fuse.js'
import { buildHyperDht } from './hyperdht.js'
import { licensesOf } from './licenses.js'

const outdir = `${root}/dist/bundle`

const stamp = `${outdir}/made-from`
if (process.argv.includes('--if-stale') && existsSync(stamp) && readFileSync(stamp, 'utf8') === stateOfSources(root))
  process.exit()

rmSync(outdir, { recursive: true, force: true })
const esbuild = await import('esbuild').catch(() => undefined)
// An installation without what only developers need goes without.
if (esbuild) {
  const state = stateOfSources(root)
  const { parts, inputs } = await bundleParts(esbuild)
  mkdirSync(outdir, { recursive: true })
  for (const { name, text } of parts) writeFileSync(`${outdir}/${name}.js`, text)

  const build = async (options) => {
    const { metafile } = await esbuild.build({ ...common, outdir, ...options })
    inputs.push(...Object.keys(metafile.inputs))
  }
  // See module-url.js. This thread hashes only with SHA-256.
  const thread = { entryPoints: [`${root}/src/content/files/system/file-thread.ts`], external: ['*/blake-wasm.ts'] }
  await build({ ...thread, format: 'esm' })
  await build({ format: 'esm', entryPoints: [`${root}/src/peer/fuse/mount-process.ts`] })
  await buildFuse(esbuild)
  await buildHyperDht(esbuild)
  writeFileSync(`${outdir}/LICENSES`, licensesOf(inputs))
  writeFileSync(stamp, state)
}
