story: volumes of two clusters are not adopted
spec: { bootstrap: { adopt: {} } }
status: none
children: none
pods: none
everyClaim: { clusterUid: of-the-deleted-one }
claim: { 2: { clusterUid: of-an-older-one } }
