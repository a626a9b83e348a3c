// Records the surface of the last release from the git history: `node test/compat/record.ts`.
import { writeFile } from 'node:fs/promises'
import { lastRelease, openRelease } from '../twins/last-release.ts'
import { readSurface, recordOf } from './surface.ts'

await using release = await openRelease(lastRelease)
await writeFile(recordOf(lastRelease), (await readSurface(release.source)).format())
