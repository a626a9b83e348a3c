// Builds the program in parts, so that a command reads and compiles only the code that it needs. src/cli/joined.js
// loads a further part into the same process when one of its modules is first imported.
//
// Every module belongs to one part, so classes and module state exist once. In the other parts, a stub takes its place
// and fetches its exports from there.
import { createHash } from 'node:crypto'
import { readFileSync } from 'node:fs'
import { relative, sep } from 'node:path'
import { common, root } from './bundle-options.js'

/**
 * @typedef {typeof import('esbuild')} Esbuild
 * @typedef {import('esbuild').Plugin} Plugin
 * @typedef {import('esbuild').Metafile['inputs']} Inputs
 * @typedef {Map<string, string>} Owners The part of each module, by its path.
 * @typedef {Map<string, string[] | undefined>} Exports Exported names by module path; undefined for CommonJS.
 */

const entry = 'src/cli/shortcut.ts'

/** A part has these modules and what they import statically, unless an earlier part has it. `rest` has all others. */
const rootsOfParts = {
  // The client of a running peer, and the most frequent commands.
  main: [entry],
  // The other commands, and progress bars.
  commands: ['src/cli/main.ts', 'node_modules/cli-progress/cli-progress.js'],
  // The store and the network, as `send` needs them without a peer.
  send: ['src/peer/sharing/tickets/standalone.ts'],
}

/**
 * src/cli/joined.js calls the function that each part evaluates to.
 *
 * @satisfies {import('esbuild').BuildOptions}
 */
const asFunction = {
  ...common,
  format: 'cjs',
  write: false,
  banner: { js: '(function (exports, require, module, __filename, __dirname, importMeta) { "use strict";' },
  footer: { js: '})' },
  define: { 'import.meta': 'importMeta' },
}

/**
 * Returns the text of each part by its name, and the paths of all modules.
 *
 * @param {Esbuild} esbuild
 */
export async function bundleParts(esbuild) {
  const { inputs } = (await esbuild.build({ ...asFunction, entryPoints: [entry] })).metafile
  const owners = ownersOf(inputs)
  const lateImports = lateImportsOf(inputs, owners)
  const exports = await exportsOf(esbuild, { inputs, owners, lateImports })

  // A part offers what the others use. Static imports lead only to earlier parts, so the last one is built first.
  /** @type {Exports} */
  const used = new Map(lateImports.map((path) => [path, exports.get(path)]))
  /** @type {Map<string, string>} */
  const texts = new Map()

  for (const part of [...Object.keys(rootsOfParts), 'rest'].reverse()) {
    const offered = [...used.keys()].filter((path) => owners.get(path) === part).sort()
    const { outputFiles } = await esbuild.build({
      ...asFunction,
      stdin: { contents: entryOf(part, offered), resolveDir: root },
      plugins: [offers(used), stubs(part, owners, exports), ...common.plugins],
    })

    const text = outputFiles.map((file) => file.text).join('')
    texts.set(part, text)
    noteUses(text, used, exports)
  }

  // All parts end with the same line, by which the loader notices an upgrade between reading one part and the next.
  const buildId = createHash('sha256')
    .update([...texts.values()].join(''))
    .digest('hex')
  const parts = [...texts].map(([name, text]) => ({ name, text: `${text}// ${buildId}\n` }))
  return { parts, inputs: Object.keys(inputs) }
}

/**
 * @param {Inputs} inputs
 * @returns {Owners}
 */
function ownersOf(inputs) {
  /** @type {Owners} */
  const owners = new Map()

  for (const [part, roots] of Object.entries(rootsOfParts)) {
    // The loop also visits the imports that it appends.
    const paths = [...roots]
    for (const path of paths) {
      if (owners.has(path)) continue
      const input = inputs[path]
      if (!input) throw new Error(`${path} is not part of the program`)

      owners.set(path, part)
      const imports = input.imports.filter(({ kind, external }) => kind !== 'dynamic-import' && !external)
      paths.push(...imports.map((imported) => imported.path))
    }
  }

  // The other inputs are JSON, or were made up by plugins. They have no state, so each part may have its own copy.
  const modules = Object.keys(inputs).filter((path) => /^[^:]+\.[cm]?[jt]s$/.test(path))
  return new Map(modules.map((path) => [path, owners.get(path) ?? 'rest']))
}

/**
 * The modules that an `import()` in another part leads to.
 *
 * @param {Inputs} inputs
 * @param {Owners} owners
 */
function lateImportsOf(inputs, owners) {
  return Object.entries(inputs).flatMap(([importer, { imports }]) =>
    imports
      .filter(({ kind, path }) => kind === 'dynamic-import' && owners.has(path))
      .filter(({ path }) => owners.get(path) !== owners.get(importer))
      .map(({ path }) => path),
  )
}

/**
 * The exports of the modules that may need a stub. esbuild lists exports only for entry points.
 *
 * @param {Esbuild} esbuild
 * @param {{ inputs: Inputs, owners: Owners, lateImports: string[] }} program
 * @returns {Promise<Exports>}
 */
async function exportsOf(esbuild, { inputs, owners, lateImports }) {
  const paths = [...owners.keys()].filter((path) => owners.get(path) !== 'rest' || lateImports.includes(path))
  const esModules = paths.filter((path) => inputs[path]?.format === 'esm')

  /** @type {Plugin} */
  const onlyReexports = {
    name: 'only-reexports',
    setup(build) {
      build.onResolve({ filter: /./ }, ({ kind, importer }) => {
        const isNeeded = kind === 'entry-point' || /\bexport\s*\*/.test(readFileSync(importer, 'utf8'))
        return isNeeded ? undefined : { external: true }
      })
    },
  }
  const { metafile } = await esbuild.build({
    ...common,
    entryPoints: esModules.map((path) => ({ in: `./${path}`, out: path })),
    plugins: [onlyReexports],
    format: 'esm',
    outdir: 'unwritten',
    write: false,
  })

  return new Map(paths.map((path) => [path, metafile.outputs[`unwritten/${path}.js`]?.exports]))
}

/**
 * Replaces the modules of other parts. A stub reads each export once, so using it costs no more than within one file.
 *
 * @param {string} part
 * @param {Owners} owners
 * @param {Exports} exports
 * @returns {Plugin}
 */
function stubs(part, owners, exports) {
  return {
    name: 'stubs',
    setup(build) {
      build.onLoad({ filter: /./, namespace: 'file' }, ({ path: absolute }) => {
        const path = relative(root, absolute).split(sep).join('/')
        const owner = owners.get(path) ?? part
        if (owner === part) return undefined

        const place = `${quote(owner)}, ${quote(path)}`
        const names = exports.get(path)
        if (!names) return { contents: `module.exports = importMeta.fromPart(${place})` }

        if (/^export let /m.test(readFileSync(absolute, 'utf8')))
          throw new Error(`${path} exports a variable, whose changes other parts would miss: export a function instead`)

        const lines = names.map((name) => {
          const value = `/* @__PURE__ */ importMeta.fromPart(${place}, ${quote(name)})`
          return name === 'default' ? `export default ${value}` : `export const ${name} = ${value}`
        })
        // The first line runs the module even if none of its exports is used.
        return { contents: [`importMeta.fromPart(${place})`, ...lines, 'export {}'].join('\n') }
      })
    },
  }
}

/**
 * Adds to `used` what the stubs in `text` fetch. esbuild has removed the exports that nothing uses.
 *
 * @param {string} text
 * @param {Exports} used
 * @param {Exports} exports
 */
function noteUses(text, used, exports) {
  for (const [, path = '', name] of text.matchAll(/\.fromPart\("\w+","([^"]+)"(?:,"([^"]+)")?\)/g)) {
    const names = new Set(used.get(path))
    if (name) names.add(name)
    used.set(path, exports.get(path) && [...names])
  }
}

/**
 * `offers` lists a function for each module in `paths`, which runs the module and returns its used exports.
 *
 * @param {string} part
 * @param {string[]} paths
 */
function entryOf(part, paths) {
  const properties = paths.map((path) => `${quote(path)}: () => require(${quote(`offer:${path}`)})`)
  const main = part === 'main' ? `export { main } from ${quote(`./${entry}`)}` : ''
  return `${main}\nexport const offers = () => ({ ${properties.join(', ')} })`
}

/**
 * Provides the modules `offer:PATH`. They name each export, so that esbuild can still remove the others.
 *
 * @param {Exports} used
 * @returns {Plugin}
 */
function offers(used) {
  return {
    name: 'offers',
    setup(build) {
      // An offer is CommonJS, and its name must say so: esbuild takes any `.mjs` for an ES module.
      build.onResolve({ filter: /^offer:/ }, ({ path: specifier }) => {
        const path = specifier.slice('offer:'.length)
        return { path: `${path}.cjs`, namespace: 'offer', pluginData: path }
      })
      build.onLoad({ filter: /./, namespace: 'offer' }, ({ pluginData: path }) => {
        const source = quote(`./${path}`)
        const names = used.get(path)
        if (!names) return { contents: `module.exports = require(${source})`, resolveDir: root }

        const imports = names.map((name) => `${name} as _${name}`)
        const properties = names.map((name) => `${name}: _${name}`)
        return {
          contents: `import { ${imports} } from ${source}\nmodule.exports = { ${properties} }`,
          resolveDir: root,
        }
      })
    },
  }
}

/** @param {string} text */
function quote(text) {
  return JSON.stringify(text)
}
