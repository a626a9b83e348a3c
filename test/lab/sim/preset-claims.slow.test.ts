// The preset of the whole-peer simulator that tests a claim of safety by causing the loss in question.
import { testPreset } from './seeds.ts'

// 154: a drill reaches a friend that the members do not, after the clock was set back.
// 132: the drill runs on a machine that has not heard of the kit. 403: a snapshot has a file of a lean machine that sleeps.
// 444 and 447: the machine that makes a folder private is lost before another has its head, or has heard of the change.
// 400: that machine's clock is hours ahead, and it is lost and forgotten. 441: edits destroy lean versions before the loss.
testPreset('claims', { seeds: [1, 2, 5, 6, 9, 132, 154, 400, 403, 441, 444, 447], peers: 3, steps: 24 }, [
  "the restore works if 'risk home' said so",
  "the restore works if 'risk' said so",
  "the restore works if 'status' said so",
  "the restore works if 'kit check' said so",
  'one invite gives a second laptop the folder',
  'a single survivor gives back every acknowledged write',
  'following the advice ends a finding',
  'a household without findings has no problem and no risk',
  'an acknowledged snapshot keeps its files',
  'the end of the off-site copy is a problem',
])
