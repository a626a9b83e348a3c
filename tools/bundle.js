// Joins the program and the packages that it uses into one file, `dist/bundle/main.js`: reading over a thousand modules takes most of
// the time of a start. `npm install` and `npm pack` run this; without it the program runs from its source. Plain JavaScript, for
// whatever Node.js runs npm.
import { existsSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { stateOfSources } from '../src/cli/sources.js'
import { buildFuse } from './fuse.js'
import { buildHyperDht } from './hyperdht.js'
import { licensesOf } from './licenses.js'

const root = fileURLToPath(new URL('..', import.meta.url)).replace(/[\\/]$/, '')
const outdir = `${root}/dist/bundle`
const nativePackages = JSON.parse(readFileSync(`${root}/tools/native-packages.json`, 'utf8'))

// src/cli/joined.js calls this function.
const asFunction = {
  banner: { js: '(function (exports, require, module, __filename, __dirname, importMeta) { "use strict";' },
  footer: { js: '})' },
  define: { 'import.meta': 'importMeta' },
}

// Packages that are CommonJS name these. No module of theirs or ours names what is imported here.
const head = `import { createRequire as requireOfBundle } from 'node:module'
import { fileURLToPath as pathOfBundle } from 'node:url'
const require = requireOfBundle(import.meta.url)
const [__filename, __dirname] = [import.meta.url, new URL('.', import.meta.url)].map((url) => pathOfBundle(url))`

/** Our own modules find files beside them by their URL: they get that of the module that they are made from. */
const ownUrls = {
  name: 'own-urls',
  setup(build) {
    build.onLoad({ filter: /[\\/]src[\\/].*\.ts$/ }, async ({ path }) => {
      const text = await readFile(path, 'utf8')
      if (relative(root, path).includes('node_modules') || !text.includes('import.meta.url')) return undefined
      const module = relative(`${root}/src`, path).split(sep).join('/').replace(/\.ts$/, '')
      const url = `import { urlOf as urlOfModule } from ${JSON.stringify(join(root, 'tools/module-url.js'))}\n`
      return { contents: url + text.replaceAll('import.meta.url', `urlOfModule('${module}')`), loader: 'ts' }
    })
  },
}

/** What libraries ask for when they are loaded, and then use seldom or never: each is loaded once something of it is used. */
const seldom = [
  'node:http2',
  'node:https',
  'semver',
  '@chainsafe/as-sha256',
  '@noble/curves/ed25519.js',
  '@noble/curves/secp256k1.js',
]

const late = {
  name: 'late',
  setup(build) {
    build.onResolve({ filter: new RegExp(`^(${seldom.join('|')}|node:http)$`) }, ({ path, namespace, resolveDir }) =>
      namespace === 'late' ? undefined : { path, namespace: 'late', pluginData: resolveDir },
    )
    build.onLoad({ filter: /./, namespace: 'late' }, ({ path, pluginData }) => ({
      resolveDir: pluginData,
      contents:
        path === 'node:http'
          ? // As a module it has all that it exports read, and so loads the whole of `fetch`.
            "module.exports = process.getBuiltinModule('node:http')"
          : // What is imported by name is looked for in the prototype.
            `module.exports = Object.create(new Proxy({}, { get: (_, name) => require('${path}')[name] }))`,
    }))
  },
}

const stamp = `${outdir}/made-from`
if (process.argv.includes('--if-stale') && existsSync(stamp) && readFileSync(stamp, 'utf8') === stateOfSources(root))
  process.exit()

rmSync(outdir, { recursive: true, force: true })
const esbuild = await import('esbuild').catch(() => undefined)
// An installation without what only developers need goes without.
if (esbuild) {
  const state = stateOfSources(root)
  const common = {
    absWorkingDir: root,
    outdir,
    bundle: true,
    platform: 'node',
    target: 'esnext',
    // Native packages find their binaries relative to their own files. The others are never asked for.
    external: [...nativePackages, '@fastify/ajv-compiler', '@fastify/fast-json-stringify-compiler'],
    plugins: [ownUrls, late],
    minifyWhitespace: true,
    metafile: true,
    logLevel: 'error',
  }
  const inputs = []
  const build = async (options) => {
    const { metafile } = await esbuild.build({ ...common, ...options })
    inputs.push(...Object.keys(metafile.inputs))
  }
  await build({ ...asFunction, format: 'cjs', entryPoints: [`${root}/src/cli/main.ts`] })
  // Processes of benchmarks, which shall cost what a peer does.
  const roles = readdirSync(`${root}/src/bench`).filter((name) => name.endsWith('-role.ts'))
  const entryPoints = roles.map((name) => `${root}/src/bench/${name}`)
  await build({ banner: { js: head }, splitting: true, format: 'esm', entryPoints })
  // See module-url.js. This thread hashes only with SHA-256.
  const thread = { entryPoints: [`${root}/src/files/system/file-thread.ts`], external: ['*/blake-wasm.ts'] }
  await build({ ...thread, format: 'esm' })
  await build({ format: 'esm', entryPoints: [`${root}/src/mount/mount-process.ts`] })
  await buildFuse(esbuild)
  await buildHyperDht(esbuild)
  writeFileSync(`${outdir}/LICENSES`, licensesOf(inputs))
  writeFileSync(stamp, state)
}
