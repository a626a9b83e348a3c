// The presets of the whole-peer simulator for lost content, failing disks and locks.
import { testPreset } from './seeds.ts'

testPreset('pool', { seeds: [8], peers: 4, steps: 30 }, [
  'claimed copies exist',
  'nothing is lost without a fault',
  'what exists gets its copies',
  'what exists can be read',
  'status names what is gone',
  'removed content leaves all stores',
  'capacity is respected',
  'years of absence',
])

testPreset('disks', { seeds: [8], peers: 3, steps: 60 }, [
  'a dead disk is reported',
  'the blocks of a dead disk stop counting',
  'what exists gets its copies',
])

testPreset('locks', { seeds: [4], peers: 3, steps: 12 }, ['each holder alone can read what is locked', 'locks end'])

testPreset('pins', { seeds: [1, 2], peers: 5, steps: 120 }, [
  'a pin stays',
  'unpinned stays unpinned',
  'every pin has its copies where it should',
  'room is counted right',
  'nobody else keeps it',
  'unpinned frees its room',
  'a copy that is told of is there',
  'nothing pinned is lost',
  'a status is true',
  'little is moved in vain',
  'an isolated peer names no new holders',
  'nobody promises more than it has',
  'no release gives up the only copy of what is needed',
  'what is released as proven is on another disk',
  'what is released as ended was removed',
])

testPreset('feeds', { seeds: [1, 2], peers: 5, steps: 40 }, [
  'summaries equal their rows',
  'every pin has its copies where it should',
  'room is counted right',
  'a copy that is told of is there',
  'no release gives up the only copy of what is needed',
])
