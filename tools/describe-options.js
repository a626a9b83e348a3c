// Writes the descriptions of operations, options and settings into the type declarations as comments, so that editors
// show them. The descriptions are values in the source, which the compiler leaves out.
import { readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { pathToFileURL } from 'node:url'
import { root } from './npm.js'

/** A constant or a property, as the compiler prints it: on a line of its own, indented by its depth. */
const declaration = /^( *)(?:export declare const |readonly )?['"]?([\w.]+)['"]?\??: (.*)/

/** @typedef {(found: { indent: number, name: string, type: string, line: string }) => string | undefined} Describe */

/** @param {string} directory The declarations of src. */
export async function describeOptions(directory) {
  const apiFiles = readdirSync(join(root, 'src/api')).filter((name) => name.endsWith('.ts'))
  const sources = await load(directory, ['peer/home/config.ts', ...apiFiles.map((name) => `api/${name}`)])

  for (const name of apiFiles) annotate(join(directory, 'api', name), fromSchemas(sources[`api/${name}`]))

  const { configKeys } = sources['peer/home/config.ts']
  /** @type {Describe} */
  const explain = ({ indent, name, line }) =>
    indent === 4 && line.includes('readonly') ? configKeys[name]?.explain : undefined
  for (const name of readdirSync(join(root, 'src/peer/home')).filter((each) => each.startsWith('config')))
    annotate(join(directory, 'peer/home', name), explain)
}

/**
 * Imports files of src through a bundle, since the Node.js that builds may be too old to run TypeScript.
 * @param {string} directory
 * @param {string[]} paths
 */
async function load(directory, paths) {
  const { build } = await import('esbuild')
  const contents = paths.map((path) => `export * as "${path}" from './src/${path}'`).join('\n')
  const outfile = join(directory, 'descriptions.mjs')
  const target = `node${process.versions.node}`

  await build({
    stdin: { contents, resolveDir: root },
    outfile,
    target,
    bundle: true,
    format: 'esm',
    platform: 'node',
    packages: 'external',
  })
  try {
    return await import(pathToFileURL(outfile).href)
  } finally {
    rmSync(outfile)
  }
}

/**
 * Returns a function that finds the description of each declaration of a file, if it gets them in their order.
 * @param {unknown} exported
 * @returns {Describe}
 */
function fromSchemas(exported) {
  const parents = [{ indent: -1, value: exported }]

  return ({ indent, name, type }) => {
    const parent = parents.findLast((each) => each.indent < indent)
    const value = childOf(parent?.value, name, type)
    parents.push({ indent, value })
    return [value?.summary, value?.description].find((text) => typeof text === 'string')
  }
}

/** @type {(parent: any, name: string, type: string) => any} */
function childOf(parent, name, type) {
  // An operation's type also lists the properties of its result, which are no schemas.
  if (typeof parent?.path === 'string') return type.includes('Schema<') ? parent.options[name] : undefined
  if (typeof parent?.type === 'string') return (parent.items ?? parent).properties?.[name]
  return parent?.[name]
}

/** @type {(sourcePath: string, describe: Describe) => void} */
function annotate(sourcePath, describe) {
  const path = sourcePath.replace(/\.ts$/, '.d.ts')
  /** @type {string[]} */
  const lines = []

  for (const line of readFileSync(path, 'utf8').split(/\r?\n/)) {
    const [, spaces = '', name, type = ''] = declaration.exec(line) ?? []
    const description = name && describe({ indent: spaces.length, name, type, line })
    if (description) addComment(lines, spaces, description)
    lines.push(line)
  }
  writeFileSync(path, lines.join('\n'))
}

/**
 * Editors show only the last comment, so one that the source has is continued.
 * @type {(lines: string[], spaces: string, description: string) => void}
 */
function addComment(lines, spaces, description) {
  const sentence = `${description.charAt(0).toUpperCase()}${description.slice(1).replaceAll('*/', '*\\/')}`.replace(
    /\.?$/,
    '.',
  )

  if (lines.at(-1)?.endsWith('*/')) lines.push(`${lines.pop()?.slice(0, -2)}${sentence} */`)
  else lines.push(`${spaces}/** ${sentence} */`)
}
