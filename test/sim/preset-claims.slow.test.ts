// The preset of the whole-peer simulator that tests a claim by the loss that it speaks of.
import { testPreset } from './seeds.ts'

// In seed 132 the drill runs on a machine that has not heard of the kit.
testPreset('claims', { seeds: [1, 2, 5, 6, 9, 132], peers: 3, steps: 24 }, [
  "the restore works if 'risk home' said so",
  "the restore works if 'risk' said so",
  "the restore works if 'status' said so",
  "the restore works if 'kit check' said so",
  'following the advice ends a finding',
  'a household without findings has no problem and no risk',
  'an acknowledged snapshot keeps its files',
  'the end of the off-site copy is a problem',
])
