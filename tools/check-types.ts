// Runs the type checker over TypeScript and JavaScript sources. TypeScript cannot exempt a JavaScript file that a checked file
// imports, so diagnostics in the files listed in `untyped-files.json` are filtered out here. Every other file is checked.
import { spawnSync } from 'node:child_process'
import { join } from 'node:path'
import untypedFiles from './untyped-files.json' with { type: 'json' }

const flags = ['--checkJs', '--pretty', 'false', '--incremental', '--tsBuildInfoFile', 'node_modules/.cache/types']
const { stdout, stderr, status, error } = spawnSync(process.execPath, ['node_modules/typescript/bin/tsc', ...flags], {
  cwd: join(import.meta.dirname, '..'),
  encoding: 'utf8',
  maxBuffer: 2 ** 26,
})
if (error) throw error

// Continuation lines of a diagnostic are indented.
const diagnostics = stdout.split(/^(?=\S)/m).filter((text) => text.trim() !== '')
// fuse-napi is optional. Without it, the files that use its types cannot be checked.
const fuseFiles = ['fuse-operations', 'load-fuse', 'mount-process'].map((name) => `src/peer/fuse/${name}.ts`)
const exempt = [...untypedFiles, ...(/TS2307: .*'fuse-napi'/.test(stdout) ? fuseFiles : [])]
const reported = diagnostics.filter((text) => !exempt.some((file) => text.startsWith(`${file}(`)))
const hasCrashed = status !== 0 && (status === null || stderr !== '' || diagnostics.length === 0)
process.stdout.write(reported.join(''))
process.stderr.write(stderr)
process.exitCode = reported.length > 0 || hasCrashed ? 1 : 0
