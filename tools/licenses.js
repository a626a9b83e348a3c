// Collects the license texts of the packages that a build contains, and of the libraries that are linked into their native code.
import { readdirSync, readFileSync } from 'node:fs'
import { join, resolve } from 'node:path'
import { root } from './npm.js'

/** @param {string} name */
const ownText = (name) => join(root, 'tools/licenses', `${name}.txt`)

/**
 * The texts for what is linked into the native code of a package. Relative paths are in that package.
 *
 * @type {Record<string, string[]>}
 */
const linked = {
  '@napi-rs/xattr': [ownText('xattr'), ownText('Apache-2.0')],
  'fuse-napi': ['../napi-macros/LICENSE'],
  lmdb: [
    'dependencies/lmdb/libraries/liblmdb/COPYRIGHT',
    'dependencies/lmdb/libraries/liblmdb/LICENSE',
    'dependencies/lz4/lib/LICENSE',
  ],
  'sodium-native': [ownText('sodium-native'), ownText('Apache-2.0')],
  'udx-native': [ownText('udx-native')],
}

/** Every complete text grants something. Many files only refer to one. */
const grant = /hereby grant|Redistribution and use|as much permission/i

/**
 * Throws if a package has no text. A text that several packages share is included once.
 *
 * @param {string[]} paths The files that went into the build, relative to the root, with forward slashes.
 */
export function licensesOf(paths) {
  const packages = new Set(paths.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []))
  /** @type {Map<string, Set<string>>} */
  const headings = new Map()
  for (const path of [...packages].sort()) {
    const { heading, text } = licenseOf(resolve(root, path))
    headings.set(text, (headings.get(text) ?? new Set()).add(heading))
  }
  return [...headings].map(([text, lines]) => section([...lines].join('\n'), text)).join('')
}

/**
 * @param {string} heading
 * @param {string} text
 */
export const section = (heading, text) => `${'='.repeat(80)}\n${heading}\n\n${text.trimEnd()}\n\n`

/** @param {string} directory */
function licenseOf(directory) {
  /** @param {string} path */
  const read = (path) => readFileSync(resolve(directory, path), 'utf8')
  const { name, version, license, author } = JSON.parse(read('package.json'))
  const files = readdirSync(directory).filter((file) => /^(LICEN[CS]E|COPYING|NOTICE)/i.test(file))
  if (!files.some((file) => grant.test(read(file).replace(/\s+/g, ' ')))) {
    const standard = ['Apache-2.0', 'MIT', 'ISC'].find((id) => `${license}`.split(' OR ').includes(id))
    if (!standard) throw new Error(`${name} has no text for its license (${license}): see tools/licenses.js`)
    files.push(ownText(standard))
  }
  const holder = author?.name ?? author
  return {
    heading: `${name} ${version} (${license})${holder ? `, by ${holder}` : ''}`,
    text: [...files, ...(linked[name] ?? [])].map(read).join('\n\n'),
  }
}
