story: a majority that finds no leader for seconds has lost its quorum
leader: none
electingSeconds: 6
pod:
  0: absent
