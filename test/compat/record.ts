// Records the surface of releases from the git history, by default of all: `node test/compat/record.ts [COMMIT...]`.
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { openRelease, releases } from '../twins/last-release.ts'
import { readSurface, recordOf } from './surface.ts'

for (const commit of process.argv.length > 2 ? process.argv.slice(2) : releases) {
  await using release = await openRelease(commit)
  // The first release does not export its command tree.
  const main = join(release.source, 'src/cli/main.ts')
  await writeFile(main, (await readFile(main, 'utf8')).replace(/^function program\(/m, 'export $&'))
  await writeFile(recordOf(commit), (await readSurface(release.source)).format())
}
