// Builds `dist/fuse`: fuse-napi in one file, with its native code. It has its own lock file in `tools/fuse`, because npm silently
// drops it as an optional dependency under Node.js 20 or without libfuse, and refuses it as a required one on Windows.
import { cpSync, existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { licensesOf } from './licenses.js'
import { installLocally, root } from './npm.js'

const project = join(root, 'tools/fuse')
const installed = join(project, 'node_modules/fuse-napi')
const outdir = join(root, 'dist/fuse')

/** @param {string} directory */
const manifestIn = (directory) => JSON.parse(readFileSync(join(directory, 'package.json'), 'utf8'))
const isInstalled = () =>
  existsSync(join(installed, 'package.json')) &&
  manifestIn(installed).version === manifestIn(project).dependencies['fuse-napi']

/** Installs it on any system, so that a package is the same wherever it is built. A failure is only a warning. */
export function installFuse() {
  if (isInstalled()) return
  try {
    installLocally(project, ['--force', '--ignore-scripts', '--no-bin-links', '--prefer-offline', '--loglevel=error'])
  } catch {
    console.error("fuse-napi could not be installed, so 'potluck mount' will not work; install again to retry")
  }
}

/** @param {typeof import('esbuild')} esbuild */
export async function buildFuse(esbuild) {
  rmSync(outdir, { recursive: true, force: true })
  if (!isInstalled()) return
  const { metafile } = await esbuild.build({
    absWorkingDir: root,
    entryPoints: [join(installed, 'index.js')],
    outfile: join(outdir, 'index.cjs'),
    bundle: true,
    platform: 'node',
    metafile: true,
    logLevel: 'error',
  })
  // ABI 127 and 137 are Node.js 22 and 24, on which potluck does not run.
  cpSync(join(installed, 'prebuilds'), join(outdir, 'prebuilds'), {
    recursive: true,
    filter: (path) => !/\.abi1[23]7\./.test(path),
  })
  writeFileSync(join(outdir, 'LICENSES'), licensesOf(Object.keys(metafile.inputs)))
}
