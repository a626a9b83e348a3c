// The parts of a mount that sharing its changes needs. committer.ts, batch-sharer.ts and batch-commit.ts all work on
// the same ones.

import type { Clock } from '../../base/clock.ts'
import type { ContentReader } from './content-reader.ts'
import type { MountDatabases } from './databases.ts'
import type { MountJournal } from './journal.ts'
import type { LocalFiles } from './local-files.ts'
import type { LocalMoves } from './local-moves.ts'
import type { Overlay } from './overlay.ts'
import type { PeerCalls } from './protocol.ts'
import type { RemovedPaths } from './removed.ts'
import type { Rules } from './rules.ts'

export interface MountCommitterDeps {
  peer: PeerCalls
  clock: Clock
  overlay: Overlay
  journal: MountJournal
  local: LocalFiles
  removed: RemovedPaths
  contents: ContentReader
  databases: MountDatabases
  rules: Rules
  moves: LocalMoves
}
