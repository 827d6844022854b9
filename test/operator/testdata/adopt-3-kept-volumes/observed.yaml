story: members on kept volumes are started, and told to stay out
spec: { bootstrap: { adopt: {} } }
status: none
children: none
pods: none
everyClaim: { clusterUid: of-the-deleted-one }
