// The licenses of the packages in a bundle.
import { readdirSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { root } from './npm.js'

/** @param {import('esbuild').Metafile} metafile */
export function licensesOf(metafile) {
  const inputs = Object.keys(metafile.inputs)
  const packages = new Set(inputs.flatMap((path) => /^.*node_modules\/(@[^/]+\/)?[^/]+/.exec(path)?.[0] ?? []))
  return [...packages].sort().map(licenseOf).join('\n\n')
}

/** @param {string} path of a package, relative to the root */
function licenseOf(path) {
  const directory = join(root, path)
  const { name, version, license } = JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
  const files = readdirSync(directory).filter((file) => /^(LICENSE|NOTICE)/i.test(file))
  const texts = files.map((file) => readFileSync(join(directory, file), 'utf8'))
  return [`${name} ${version} (${license})`, ...texts].join('\n\n')
}
