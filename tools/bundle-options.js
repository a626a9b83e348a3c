// How esbuild joins potluck's modules and packages into one file. That file must lie two directories below the root (module-url.js).
import { readFileSync } from 'node:fs'
import { readFile } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'

export const root = fileURLToPath(new URL('..', import.meta.url)).replace(/[\\/]$/, '')
const nativePackages = JSON.parse(readFileSync(`${root}/tools/native-packages.json`, 'utf8'))

/**
 * Our own modules find files beside them by their URL: they get that of the module that they are made from.
 *
 * @type {import('esbuild').Plugin}
 */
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
  'node:child_process',
]

/** `node:crypto` is loaded late only for these importers. Other libraries test it with `in`, which would find nothing. */
const lateCryptoImporters = ['src', 'node_modules/multiformats'].map((path) => join(root, path, sep))

/**
 * The bundles of the thread and of a mount are ES modules, which cannot `require` what is not in them.
 *
 * @param {string} path
 */
const loaderOf = (path) => (path.startsWith('node:') ? 'process.getBuiltinModule' : 'require')

/** @type {import('esbuild').Plugin} */
const late = {
  name: 'late',
  setup(build) {
    build.onResolve({ filter: new RegExp(`^(${seldom.join('|')}|node:http)$`) }, ({ path, namespace, resolveDir }) =>
      namespace === 'late' ? undefined : { path, namespace: 'late', pluginData: resolveDir },
    )
    build.onResolve({ filter: /^node:crypto$/ }, ({ path, importer, resolveDir }) => {
      const isLate = lateCryptoImporters.some((directory) => importer.startsWith(directory))
      return isLate ? { path, namespace: 'late', pluginData: resolveDir } : undefined
    })
    build.onLoad({ filter: /./, namespace: 'late' }, ({ path, pluginData }) => ({
      resolveDir: pluginData,
      contents:
        path === 'node:http'
          ? // As a module it has all that it exports read, and so loads the whole of `fetch`.
            "module.exports = process.getBuiltinModule('node:http')"
          : // What is imported by name is looked for in the prototype.
            `let loaded; module.exports = Object.create(new Proxy({}, { get: (_, name) => (loaded ??= ${loaderOf(path)}('${path}'))[name] }))`,
    }))
  },
}

/** @satisfies {import('esbuild').BuildOptions} */
export const common = {
  absWorkingDir: root,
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
