// Builds `dist/hyperdht`: hyperdht in one file, with its native code for desktop and server systems and the licenses of its
// packages. As a dependency it would add 40 MB to every installation, mostly binaries for phones and for another runtime.
import { copyFileSync, mkdirSync, rmSync, writeFileSync } from 'node:fs'
import { basename, dirname, join } from 'node:path'
import { licensesOf } from './licenses.js'
import { root } from './npm.js'

const systems = ['linux', 'darwin', 'win32'].flatMap((system) => [`${system}-x64`, `${system}-arm64`])
const outdir = join(root, 'dist/hyperdht')

/** @type {import('esbuild').Plugin} */
const addons = {
  name: 'addons',
  setup(build) {
    build.onLoad({ filter: /[\\/](sodium|udx)-native[\\/]binding\.js$/ }, ({ path }) => {
      const file = `${basename(dirname(path))}.node`
      for (const system of systems) {
        mkdirSync(join(outdir, system), { recursive: true })
        copyFileSync(join(dirname(path), 'prebuilds', system, file), join(outdir, system, file))
      }
      return {
        contents: `module.exports = require([__dirname, process.platform + '-' + process.arch, '${file}'].join('/'))`,
      }
    })
  },
}

/** @param {typeof import('esbuild')} esbuild */
export async function buildHyperDht(esbuild) {
  rmSync(outdir, { recursive: true, force: true })
  const { metafile } = await esbuild.build({
    absWorkingDir: root,
    entryPoints: ['hyperdht'],
    outfile: join(outdir, 'index.cjs'),
    bundle: true,
    platform: 'node',
    plugins: [addons],
    minifyWhitespace: true,
    lineLimit: 160,
    metafile: true,
    logLevel: 'error',
  })
  writeFileSync(join(outdir, 'LICENSES'), licensesOf(Object.keys(metafile.inputs)))
}
