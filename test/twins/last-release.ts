// Earlier releases, to be run beside the present program. Their source comes
// out of the git history; it runs with the packages that are installed here.
import { execFile } from 'node:child_process'
import { existsSync } from 'node:fs'
import { appendFile, mkdir, mkdtemp, rename, rm, symlink, writeFile } from 'node:fs/promises'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { promisify } from 'node:util'
import { stateOfSources } from '../../src/cli/sources.js'
import { until } from './until.ts'

/** The release whose programs keep working, and whose members run in one cluster with the present program. */
export const lastRelease = 'c12a28f4'

/** The commits of all releases, oldest first. Their home directories must open. */
export const releases = [
  '8c92cc0',
  'e252ece',
  '1de55c6',
  '4f50e2f',
  '4c305bd4',
  '52f74ba6',
  '2ed8f065',
  'ef3b1aac',
  lastRelease,
]

const root = fileURLToPath(new URL('../..', import.meta.url))
const run = promisify(execFile)

async function git(...args: string[]): Promise<string> {
  return (await run('git', ['-C', root, ...args])).stdout.trim()
}

/**
 * Why a release cannot be had: undefined if it can, and thrown under CI where the rest of the history only has to be
 * fetched.
 */
export async function lacksRelease(commit: string): Promise<string | undefined> {
  const has = await git('cat-file', '-e', `${commit}^{commit}`).then(
    () => true,
    () => false,
  )
  if (has) return undefined
  const isShallow = await git('rev-parse', '--is-shallow-repository').catch(() => 'false')
  if (isShallow !== 'true') return `release ${commit} is not in the history here`
  const why = `release ${commit} is not in this shallow clone: run 'git fetch --unshallow'`
  if (process.env.CI) throw new Error(why)
  return why
}

/** Its source in a folder of its own, which goes when it is disposed; `launch` is what starts the program. */
export async function openRelease(commit: string): Promise<AsyncDisposable & { source: string; launch: string }> {
  const directory = await mkdtemp(join(tmpdir(), 'potluck-release-'))
  const archive = join(directory, 'source.tar')
  const source = join(directory, 'source')
  await git('archive', `--output=${archive}`, commit, '--', ':!test', ':!docs')
  await mkdir(source)
  await run('tar', ['-xf', archive, '-C', source])
  for (const packages of ['node_modules', 'tools/fuse/node_modules'])
    if (existsSync(join(source, packages, '../package.json')))
      await symlink(join(root, packages), join(source, packages))
  return {
    source,
    launch: join(source, 'src/cli/launch.js'),
    [Symbol.asyncDispose]: () => rm(directory, { recursive: true, force: true, maxRetries: 3 }),
  }
}

/**
 * Like `openRelease`, but bundled as `npm install` does. That pays off from the second start. The files of one test run share each
 * installation, and must not change it.
 */
export async function installRelease(commit: string): ReturnType<typeof openRelease> {
  const shared = process.env.POTLUCK_TEST_SHARED
  const directory = shared ?? (await mkdtemp(join(tmpdir(), 'potluck-release-')))
  const source = join(directory, commit)
  // Test files that start together need the same release, and the one that creates the claim bundles it.
  const claim = `${source}.claim`
  await until(`${commit} is bundled`, async () => {
    if (existsSync(source) || !(await mkdir(claim, { recursive: true }))) return existsSync(source)
    try {
      await using release = await openRelease(commit)
      await bundle(release.source)
      await rename(release.source, source)
      return true
    } catch (error) {
      await rm(claim, { recursive: true })
      throw error
    }
  })
  const dispose = async () => (shared ? undefined : rm(directory, { recursive: true, force: true, maxRetries: 3 }))
  return { source, launch: join(source, 'launch.js'), [Symbol.asyncDispose]: dispose }
}

async function bundle(source: string): Promise<void> {
  // A bundler that builds parts needs the packages' paths below the source, but `node_modules` is a link here.
  if (existsSync(join(source, 'tools/bundle-parts.js')))
    await appendFile(join(source, 'tools/bundle-options.js'), 'common.preserveSymlinks = true\n')

  if (existsSync(join(source, 'tools/bundle.js'))) await run(process.execPath, ['tools/bundle.js'], { cwd: source })
  else await bundleFirstRelease(source)
  // A compile cache holds one bundle, so releases that shared it would evict each other at every start.
  const cache = "process.env.NODE_COMPILE_CACHE = import.meta.dirname + '/compiled'"
  await writeFile(join(source, 'launch.js'), `${cache}\nawait import('./src/cli/launch.js')\n`)
}

/** It has no bundler, but without its source its launcher runs dist/cli/main.js. */
async function bundleFirstRelease(source: string): Promise<void> {
  const { build } = await import('esbuild')
  const main = join(source, 'src/cli/main.ts')
  const banner = { js: "const require = process.getBuiltinModule('node:module').createRequire(import.meta.url);" }
  const options = { bundle: true, platform: 'node', format: 'esm', external: ['lmdb'], logLevel: 'error' } as const
  await build({ entryPoints: [main], outfile: join(source, 'dist/cli/main.js'), banner, ...options })
  await rm(main)

  // With these two files, command-runner.ts can use the bundle like that of any later release.
  const joined =
    "import { main } from '../../dist/cli/main.js'\nexport const runJoined = () => ({ main, keepCompiled() {} })\n"
  await writeFile(join(source, 'src/cli/joined.js'), joined)
  await mkdir(join(source, 'dist/bundle'))
  await writeFile(join(source, 'dist/bundle/made-from'), stateOfSources(source))
}
