story: between two leaders there is none, and the old one is not shown as one
leader: none
electingSeconds: 1
pod:
  0: absent
