// The dependencies that the puller (puller.ts) shares with its two parts: the one that queues remote changes, and the
// one that applies a change to its path.
import type { DepartedParentsDeps } from '../moves/remote/departed-parents.ts'
import type { DirectoryMovesDeps } from '../moves/remote/directory-moves.ts'
import type { Asides } from './asides.ts'
import type { DownloaderDeps } from './downloader.ts'

export interface PullerDeps extends DownloaderDeps, DirectoryMovesDeps, DepartedParentsDeps {
  setAside: Asides
}
