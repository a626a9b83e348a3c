// The presets of the whole-peer simulator for shared directories and their history.
import { testPreset } from './seeds.ts'

testPreset('folders', { seeds: [2], peers: 4, steps: 60 }, [
  'all have the same',
  'only changes of users are reported',
  'all copies are proven',
  'no text is lost',
])

testPreset('history', { seeds: [18], peers: 4, steps: 20 }, [
  'every shared version is kept',
  'a file stays until it is replaced',
  'a restore brings a version back',
  'no write of a name is lost',
])
