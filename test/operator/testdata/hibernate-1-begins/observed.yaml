story: no replicas stop every member at once, and the membership stays
edit: { replicas: 0 }
